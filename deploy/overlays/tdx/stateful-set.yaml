# The replicas. A restarted replica has a new identity and must be admitted again.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: witan
  labels:
    app.kubernetes.io/name: witan
    app.kubernetes.io/instance: witan
spec:
  serviceName: witan-peers
  replicas: 3
  # Bootstrap requires all replicas to be running.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: witan
      app.kubernetes.io/instance: witan
  template:
    metadata:
      labels:
        app.kubernetes.io/name: witan
        app.kubernetes.io/instance: witan
    spec:
      runtimeClassName: kata-qemu-tdx
      serviceAccountName: witan
      automountServiceAccountToken: false
      enableServiceLinks: false
      # Must exceed WITAN_STOP_WAIT. On SIGTERM, a replica waits until the others have a quorum
      # without it, and transfers leadership. The guest policy does not allow a preStop hook.
      terminationGracePeriodSeconds: 270
      # Root owns the block device and configfs. The VM runs only this pod.
      securityContext:
        runAsUser: 0
        runAsGroup: 0
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: witan
              app.kubernetes.io/instance: witan
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: witan
              app.kubernetes.io/instance: witan
          nodeTaintsPolicy: Honor
      containers:
        - name: coordinator
          imagePullPolicy: IfNotPresent
          env:
            - name: WITAN_SLOT
              valueFrom:
                fieldRef:
                  apiVersion: v1
                  fieldPath: metadata.name
            - name: WITAN_LISTEN
              value: 0.0.0.0:7070
            - name: WITAN_OPERATORS
              value: 0.0.0.0:7071
            - name: WITAN_PEERS
              value: '{slot}.witan-peers:7070'
            - name: WITAN_STOP_WAIT
              value: '240'
            - name: WITAN_DATA
              value: /dev/witan-data
            - name: WITAN_INITDATA
              value: /run/witan-initdata/initdata
          ports:
            - name: grpc
              containerPort: 7070
            - name: operators
              containerPort: 7071
          startupProbe:
            httpGet:
              path: /startupz
              port: operators
            timeoutSeconds: 5
            periodSeconds: 1
            failureThreshold: 300
          # Makes a rolling update wait for each replica. Without it, the cluster loses its quorum.
          readinessProbe:
            httpGet:
              path: /readyz
              port: operators
            timeoutSeconds: 5
            periodSeconds: 1
            failureThreshold: 2
          livenessProbe:
            httpGet:
              path: /livez
              port: operators
            timeoutSeconds: 5
            periodSeconds: 10
            failureThreshold: 6
          # The CPU limit sets the vCPU count, which is part of the launch measurement.
          resources:
            requests:
              cpu: '1'
              memory: 3Gi
            limits:
              cpu: '1'
              memory: 3Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop:
                - ALL
          volumeMounts:
            - name: witan-initdata
              mountPath: /run/witan-initdata
              readOnly: true
            - name: witan-configfs
              mountPath: /sys/kernel/config
          # A confidential VM shares no file system with the host, so it uses a block device.
          volumeDevices:
            - name: data
              devicePath: /dev/witan-data
      # Attestation uses configfs, which Kata mounts from the guest, not the host.
      volumes:
        - name: witan-initdata
          downwardAPI:
            items:
              - path: initdata
                fieldRef:
                  apiVersion: v1
                  fieldPath: metadata.annotations['io.katacontainers.config.hypervisor.cc_init_data']
        - name: witan-configfs
          hostPath:
            path: /sys/kernel/config
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes:
          - ReadWriteOnce
        volumeMode: Block
        resources:
          requests:
            storage: 2Gi
      status:
        phase: Pending
