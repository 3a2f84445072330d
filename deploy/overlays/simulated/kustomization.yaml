# `witan install --kustomize` generates installation, with the image, keys and initdata.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../base
  - stateful-set.yaml
  - runtime-class.yaml
components:
  - installation
