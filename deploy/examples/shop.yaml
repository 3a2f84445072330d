# A small web shop whose pods run in confidential virtual machines.
#
#   storefront   serves customers, behind a Service
#   orders       the HTTP API; gets its database password from Witan
#   receipts     a worker that processes finished orders; accepts no connections
#   catalogue    public product images; not confidential, so Witan does not change it
#
# `witan generate -f shop.yaml …` writes a copy with the initializer and the initdata added.
apiVersion: v1
kind: Namespace
metadata:
  name: shop
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: shop-settings
  namespace: shop
data:
  # The host can read a ConfigMap, so it must not contain secrets.
  CURRENCY: EUR
  LOG_LEVEL: info
---
apiVersion: v1
kind: Service
metadata:
  name: storefront
  namespace: shop
spec:
  selector:
    app: storefront
  ports:
    - name: https
      port: 443
      targetPort: 8443
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: storefront
  namespace: shop
spec:
  replicas: 2
  selector:
    matchLabels:
      app: storefront
  template:
    metadata:
      labels:
        app: storefront
      annotations:
        # Customers use the public name, and other pods use the Service name.
        witan.dev/dns-names: shop.example.com, storefront, storefront.shop.svc.cluster.local
        witan.dev/certificate-lifetime: 12h
    spec:
      runtimeClassName: kata-qemu-snp
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: web
          image: registry.example.com/shop/storefront@sha256:5f0d3f4ee4f0d6d0f4dbd1d6c66bd02f3e3c57d1c1f5a3ad3e9c9c8c3a9f1b01
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          args: [--listen, ':8443', --orders, 'https://orders:8443']
          env:
            - name: TLS_CERTIFICATE
              value: /witan/cert.pem
            - name: TLS_KEY
              value: /witan/key.pem
            - name: TRUST_ANCHOR
              value: /witan/mesh-ca.pem
          ports:
            - containerPort: 8443
          readinessProbe:
            tcpSocket:
              port: 8443
          resources:
            limits: { cpu: '1', memory: 512Mi }
---
apiVersion: v1
kind: Service
metadata:
  name: orders
  namespace: shop
spec:
  selector:
    app: orders
  ports:
    - name: https
      port: 8443
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: orders
  namespace: shop
spec:
  serviceName: orders
  replicas: 1
  selector:
    matchLabels:
      app: orders
  template:
    metadata:
      labels:
        app: orders
      annotations:
        witan.dev/secrets: database
    spec:
      runtimeClassName: kata-qemu-snp
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile: { type: RuntimeDefault }
      initContainers:
        # Runs after Witan's initializer, so the database password is available.
        - name: migrate
          image: registry.example.com/shop/orders@sha256:9b2c3d6f7a8e1c5d4b3a2f1e0d9c8b7a6f5e4d3c2b1a0f9e8d7c6b5a4f3e2d1c
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          command: [/orders, migrate]
          volumeMounts:
            - name: data
              mountPath: /var/lib/orders
      containers:
        - name: api
          image: registry.example.com/shop/orders@sha256:9b2c3d6f7a8e1c5d4b3a2f1e0d9c8b7a6f5e4d3c2b1a0f9e8d7c6b5a4f3e2d1c
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
            readOnlyRootFilesystem: true
          command: [/orders, serve]
          env:
            - name: DATABASE_PASSWORD_FILE
              value: /witan/secrets/database
          ports:
            - containerPort: 8443
          volumeMounts:
            - name: data
              mountPath: /var/lib/orders
      volumes:
        - name: data
          emptyDir: {}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: receipts
  namespace: shop
spec:
  selector:
    matchLabels:
      app: receipts
  template:
    metadata:
      labels:
        app: receipts
    spec:
      runtimeClassName: kata-qemu-snp
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: worker
          image: registry.example.com/shop/receipts@sha256:0c1d2e3f4a5b6c7d8e9f0a1b2c3d4e5f6a7b8c9d0e1f2a3b4c5d6e7f8a9b0c1d
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          args:
            - --orders=https://orders:8443
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: catalogue
  namespace: shop
spec:
  selector:
    matchLabels:
      app: catalogue
  template:
    metadata:
      labels:
        app: catalogue
    spec:
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: pictures
          image: registry.example.com/shop/catalogue:7
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
