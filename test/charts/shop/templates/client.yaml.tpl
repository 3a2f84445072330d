apiVersion: apps/v1
kind: Deployment
metadata:
  name: shop-client
spec:
  selector:
    matchLabels: { app: client }
  template:
    metadata:
      labels: { app: client }
    spec:
      containers:
        - name: client
          image: registry.example.com/shop/client:1
          ports:
            - containerPort: 8080
          {{- if .Values.postgres }}
          env:
            - name: POSTGRES_PASSWORD
              valueFrom:
                secretKeyRef: { name: shop-postgres, key: postgres-password }
          {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: shop-client
spec:
  selector: { app: client }
  ports:
    - port: 8080
