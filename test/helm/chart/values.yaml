password: default-of-the-chart
# The Secret of another release, instead of one of its own.
existingSecret: ''
greeting: hello
port: 5432
# Adds a Deployment.
worker: false
# Adds a certificate, which is new in each rendering.
tls: false
# Adds a text that ends its YAML document and keeps its final line breaks.
banner: false
# The event at which a Job runs, such as pre-upgrade.
hook: ''
# Kubernetes refuses to change this field of a StatefulSet.
podManagementPolicy: OrderedReady
