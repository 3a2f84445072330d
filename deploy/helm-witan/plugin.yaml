# Makes `witan post-render` available to Helm 4 as `--post-renderer witan`.
# See docs/deploy/helm-post-renderer.md.
apiVersion: v1
type: postrenderer/v1
name: witan
version: 0.5.0
runtime: subprocess
runtimeConfig:
  platformCommand:
    - command: witan
      args: [post-render]
