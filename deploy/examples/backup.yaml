# Saves an encrypted backup every hour (docs/operate/backup.md). The job needs no key: only a threshold of
# recovery owners can restore what it writes. Create the manifest that it trusts first:
#   kubectl create configmap witan-manifest --from-file=manifest.json=PATH
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: witan-backups
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 10Gi
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: witan-backup
spec:
  schedule: '17 * * * *'
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      template:
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          securityContext:
            runAsNonRoot: true
            fsGroup: 65532
            seccompProfile: { type: RuntimeDefault }
          containers:
            - name: backup
              image: localhost/witan/cli:0.4.0
              imagePullPolicy: IfNotPresent
              args:
                - backup
                - save
                - /backups/$(POD_NAME).backup
                - --endpoint=witan:7070
                - --manifest=/trust/manifest.json
                - --config-dir=/backups/config
              env:
                - name: POD_NAME
                  valueFrom:
                    fieldRef: { fieldPath: metadata.name }
              securityContext:
                allowPrivilegeEscalation: false
                capabilities: { drop: [ALL] }
              volumeMounts:
                - { name: backups, mountPath: /backups }
                - { name: trust, mountPath: /trust, readOnly: true }
          volumes:
            - name: backups
              persistentVolumeClaim: { claimName: witan-backups }
            - name: trust
              configMap: { name: witan-manifest }
