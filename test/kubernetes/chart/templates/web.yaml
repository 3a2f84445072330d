{{- $old := (lookup "v1" "Secret" .Release.Namespace .Release.Name).data | default dict }}
{{- $password := .Values.password | b64enc | default $old.password | default (randAlphaNum 16 | b64enc) }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ .Release.Name }}
data:
  password: {{ $password }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}
data:
  greeting: {{ .Values.greeting | quote }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
spec:
  selector:
    app: {{ .Release.Name }}
  ports:
    - port: 80
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}
spec:
  selector:
    matchLabels:
      app: {{ .Release.Name }}
  template:
    metadata:
      labels:
        app: {{ .Release.Name }}
      annotations:
        checksum/secret: {{ sha256sum $password }}
    spec:
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: app
          image: {{ .Values.image }}
          command:
            - /usr/local/bin/node
            - -e
            - |
              process.on('SIGTERM', () => process.exit());
              const certificate = new crypto.X509Certificate(fs.readFileSync('/witan/cert.pem'));
              const password = fs.readFileSync('/auth/password');
              console.log(`${fs.readFileSync('/settings/greeting')} ${password.length} ${certificate.subjectAltName}`);
              setInterval(() => {}, 1000);
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: settings
              mountPath: /settings
            - name: auth
              mountPath: /auth
      volumes:
        - name: settings
          configMap:
            name: {{ .Release.Name }}
        - name: auth
          secret:
            secretName: {{ .Release.Name }}
