# `witan install --kustomize` generates installation, with the image, keys and initdata.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../base
  - stateful-set.yaml
components:
  - installation
