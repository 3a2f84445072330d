# Coordinators never call the API server, so no token is mounted.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: witan
  labels:
    app.kubernetes.io/name: witan
    app.kubernetes.io/instance: witan
automountServiceAccountToken: false
---
# Ready replicas, for workloads and owners.
apiVersion: v1
kind: Service
metadata:
  name: witan
  labels:
    app.kubernetes.io/name: witan
    app.kubernetes.io/instance: witan
spec:
  ports:
    - name: grpc
      port: 7070
      targetPort: grpc
  selector:
    app.kubernetes.io/name: witan
    app.kubernetes.io/instance: witan
---
# Peer discovery. Replicas must find each other before any of them is ready.
apiVersion: v1
kind: Service
metadata:
  name: witan-peers
  labels:
    app.kubernetes.io/name: witan
    app.kubernetes.io/instance: witan
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  ports:
    - name: grpc
      port: 7070
      targetPort: grpc
    - name: operators
      port: 7071
      targetPort: operators
  selector:
    app.kubernetes.io/name: witan
    app.kubernetes.io/instance: witan
---
# All replicas, ready or not, for the first `witan set` and for `witan recover`.
apiVersion: v1
kind: Service
metadata:
  name: witan-all
  labels:
    app.kubernetes.io/name: witan
    app.kubernetes.io/instance: witan
spec:
  publishNotReadyAddresses: true
  ports:
    - name: grpc
      port: 7070
      targetPort: grpc
  selector:
    app.kubernetes.io/name: witan
    app.kubernetes.io/instance: witan
---
# Node drains evict one replica at a time. Rolling updates ignore this budget.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: witan
  labels:
    app.kubernetes.io/name: witan
    app.kubernetes.io/instance: witan
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: witan
      app.kubernetes.io/instance: witan
---
# The attested port is open to everyone, and the metrics port to pods in this cluster.
# Egress is not restricted: Coordinators connect to each other, to AMD or Intel, and to
# the sealing provider and the floor keeper.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: witan
  labels:
    app.kubernetes.io/name: witan
    app.kubernetes.io/instance: witan
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: witan
      app.kubernetes.io/instance: witan
  policyTypes:
    - Ingress
  ingress:
    - ports:
        - protocol: TCP
          port: 7070
    - ports:
        - protocol: TCP
          port: 7071
      from:
        - namespaceSelector: {}
