apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-programs
data:
  tls.js: |
    const read = (name) => require('node:fs').readFileSync(`/witan/${name}.pem`);
    module.exports = () => ({ key: read('key'), cert: read('cert'), ca: read('ca'), requestCert: true });
    process.on('SIGTERM', () => process.exit());
  server.js: |
    require('node:tls').createServer(require('./tls.js')(), (socket) => {
      socket.on('error', () => {}).on('data', () => socket.write(process.argv[2]));
    }).listen(8443);
  reader.js: |
    let connections = 0;
    // Keeps one connection open, and asks once a second.
    (function ask() {
      const socket = require('node:tls').connect(8443, process.argv[2], require('./tls.js')());
      const timer = setInterval(() => socket.write('?'), 1000);
      socket.once('data', () => (connections += 1));
      socket.on('data', (title) => console.log(`read ${title} on connection ${connections}`));
      socket.on('error', () => {}).on('close', () => {
        clearInterval(timer);
        setTimeout(ask, 500);
      });
    })();
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
spec:
  selector: { app: {{ .Release.Name }}-server }
  ports: [{ port: 8443 }]
{{- range $program, $argument := dict "server" .Values.title "reader" .Release.Name }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $.Release.Name }}-{{ $program }}
spec:
  selector:
    matchLabels: { app: {{ $.Release.Name }}-{{ $program }} }
  template:
    metadata:
      labels: { app: {{ $.Release.Name }}-{{ $program }} }
    spec:
      securityContext: { runAsNonRoot: true, runAsUser: 65532, seccompProfile: { type: RuntimeDefault } }
      containers:
        - name: app
          image: {{ $.Values.image }}
          command: [/usr/local/bin/node, /programs/{{ $program }}.js, {{ $argument | quote }}]
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          volumeMounts: [{ name: programs, mountPath: /programs }]
      volumes: [{ name: programs, configMap: { name: {{ $.Release.Name }}-programs } }]
{{- end }}
