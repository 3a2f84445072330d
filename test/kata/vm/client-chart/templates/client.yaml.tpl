apiVersion: v1
kind: Secret
metadata:
  name: client
stringData:
  token: {{ .Values.token | default "the-default-token" | quote }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: client
spec:
  selector:
    matchLabels: { app: client }
  template:
    metadata:
      labels: { app: client }
      annotations:
        witan.dev/calls: shop-postgres.{{ .Release.Namespace }}:5432
        witan.dev/ingress: 8080/open
    spec:
      containers:
        - name: client
          image: registry.example.com/shop/client:1
          command: [/usr/local/bin/node, {{ .Values.program | default "/client.mts" }}]
          ports:
            - containerPort: 8080
          readinessProbe:
            httpGet: { port: 8080 }
            timeoutSeconds: 15
          env:
            - name: POSTGRES_PASSWORD
              valueFrom:
                secretKeyRef: { name: shop-postgres, key: postgres-password }
            - name: TOKEN
              valueFrom:
                secretKeyRef: { name: client, key: token }
---
apiVersion: v1
kind: Service
metadata:
  name: client
spec:
  selector: { app: client }
  ports:
    - port: 8080
