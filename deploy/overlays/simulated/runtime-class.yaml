# SIMULATED: runs ordinary containers, which provide no confidentiality.
apiVersion: node.k8s.io/v1
kind: RuntimeClass
metadata:
  name: kata-simulated
handler: runc
