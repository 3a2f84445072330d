{{- $name := .Release.Name }}
{{- $secret := .Values.existingSecret | default $name }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
spec:
  serviceName: {{ $name }}
  podManagementPolicy: {{ .Values.podManagementPolicy }}
  selector:
    matchLabels: { app: {{ $name }} }
  template:
    metadata:
      labels: { app: {{ $name }} }
    spec:
      containers:
        - name: app
          image: registry.invalid/store:1
          args: ['--port={{ .Values.port }}', '--password=$(PASSWORD)']
          env:
            - name: PASSWORD
              valueFrom:
                secretKeyRef: { name: {{ $secret }}, key: password }
          volumeMounts:
            - { name: login, mountPath: /login }
            - { name: config, mountPath: /config }
      volumes:
        - { name: login, secret: { secretName: {{ $secret }} } }
        - { name: config, configMap: { name: {{ $name }} } }
{{- if .Values.worker }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}-worker
spec:
  selector:
    matchLabels: { app: {{ $name }}-worker }
  template:
    metadata:
      labels: { app: {{ $name }}-worker }
    spec:
      containers:
        - name: app
          image: registry.invalid/store:1
          command: [/worker]
          envFrom: [{ prefix: DB_, secretRef: { name: {{ $secret }} } }]
          volumeMounts: [{ name: login, mountPath: /etc/password.txt, subPath: password }]
      volumes: [{ name: login, secret: { secretName: {{ $secret }} } }]
{{- end }}
{{- if .Values.hook }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-hook
  annotations:
    helm.sh/hook: {{ .Values.hook }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded,hook-failed
spec:
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: app
          image: registry.invalid/store:1
          command: [/migrate]
          env:
            - name: PASSWORD
              valueFrom:
                secretKeyRef: { name: {{ $secret }}, key: password }
{{- end }}
