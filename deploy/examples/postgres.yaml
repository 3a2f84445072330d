# An unchanged PostgreSQL on an encrypted volume. See docs/deploy/encrypted-volumes.md for what the cluster needs.
#
#   witan deploy -f postgres.yaml --application postgres
#
# Clients log in with the certificate that Witan gives them: the workload `orders` is the database user `orders`.
apiVersion: v1
kind: ConfigMap
metadata:
  name: postgres
data:
  pg_hba.conf: |
    local   all all     trust
    hostssl all all all cert
---
apiVersion: v1
kind: Service
metadata:
  name: postgres
spec:
  clusterIP: None
  selector:
    app: postgres
  ports:
    - name: postgres
      port: 5432
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: postgres
spec:
  serviceName: postgres
  replicas: 1
  selector:
    matchLabels:
      app: postgres
  template:
    metadata:
      labels:
        app: postgres
      annotations:
        witan.dev/encrypted-volumes: data
    spec:
      runtimeClassName: kata-qemu-snp
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 999
        runAsGroup: 999
      containers:
        - name: postgres
          image: docker.io/library/postgres:17
          args:
            - --hba_file=/etc/witan-postgres/pg_hba.conf
            - --ssl=on
            - --ssl_cert_file=/witan/cert.pem
            - --ssl_key_file=/witan/key.pem
            - --ssl_ca_file=/witan/ca.pem
          env:
            - name: POSTGRES_USER
              value: orders
            # The image's entrypoint requires a password or a method. hba_file replaces the file that it writes.
            - name: POSTGRES_HOST_AUTH_METHOD
              value: trust
          ports:
            - name: postgres
              containerPort: 5432
          readinessProbe:
            exec:
              command: [pg_isready, --username=orders]
            timeoutSeconds: 10
          # Reloading makes PostgreSQL read its renewed certificate.
          livenessProbe:
            exec:
              command: [pg_ctl, reload]
            periodSeconds: 600
            timeoutSeconds: 10
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - name: data
              mountPath: /var/lib/postgresql/data
            - name: config
              mountPath: /etc/witan-postgres
              readOnly: true
      volumes:
        - name: config
          configMap:
            name: postgres
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 1Gi
