# vLLM on one attested GPU, with the model's weights in an encrypted image. See docs/deploy/gpus.md.
#
#   witan deploy -f vllm.yaml --mesh --gpu-values gpu-values.json
#
# Clients in the mesh call it with the annotation `witan.dev/calls: vllm:8000`.
apiVersion: v1
kind: Service
metadata:
  name: vllm
spec:
  selector:
    app: vllm
  ports:
    - name: http
      port: 8000
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: vllm
spec:
  replicas: 1
  # A second pod would wait for the GPU of the first.
  strategy:
    type: Recreate
  selector:
    matchLabels:
      app: vllm
  template:
    metadata:
      labels:
        app: vllm
      annotations:
        witan.dev/image-keys: default/image-key/model
    spec:
      runtimeClassName: kata-qemu-nvidia-gpu-snp
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsUser: 0
      containers:
        - name: vllm
          # Your image: vllm/vllm-openai with the weights in /model.
          image: registry.example.com/vllm-with-model:1
          command: [vllm, serve, /model, --served-model-name=model, --port=8000]
          env:
            - { name: HF_HUB_OFFLINE, value: '1' }
            - { name: VLLM_NO_USAGE_STATS, value: '1' }
          ports:
            - containerPort: 8000
          readinessProbe:
            httpGet: { path: /health, port: 8000 }
          resources:
            limits:
              nvidia.com/pgpu: 1
              cpu: 8
              # The guest unpacks the image into at most half of its memory.
              memory: 96Gi
