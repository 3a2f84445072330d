# Two confidential workloads that talk over mutual TLS, on any cluster that has Witan's images.
#
#   witan deploy -f talk.yaml --application talk
#   kubectl logs deployment/client      # shows the identity in the server's certificate
#
# Keys, certificates and the secret `greeting` are written to /witan before the program starts. Both programs
# print a JSON line with a digest of the secret. The pods meet the Pod Security Standard `restricted`.
apiVersion: v1
kind: ConfigMap
metadata:
  name: programs
data:
  common.js: |
    const { createHash, X509Certificate } = require('node:crypto');
    const { readFileSync } = require('node:fs');
    const read = (name) => readFileSync(`/witan/${name}`);
    const digest = (bytes) => createHash('sha256').update(bytes).digest('hex');
    exports.tls = () => ({
      key: read('key.pem'),
      cert: read('cert.pem'),
      ca: read('ca.pem'),
      minVersion: 'TLSv1.3',
    });
    exports.say = (more) => {
      const root = new X509Certificate(read('ca.pem')).fingerprint256;
      const secret = digest(read('secrets/greeting'));
      process.stdout.write(`${JSON.stringify({ root, secret, ...more })}\n`);
    };
  server.js: |
    const { createServer } = require('node:https');
    const { say, tls } = require('./common.js');
    const options = { ...tls(), requestCert: true, rejectUnauthorized: true };
    createServer(options, (request, response) => {
      response.end(request.socket.getPeerCertificate().subjectaltname);
    }).listen(8443, () => say({ listening: true }));
    process.on('SIGTERM', () => process.exit(0));
  client.js: |
    const { get } = require('node:https');
    const { say, tls } = require('./common.js');
    const options = { ...tls(), agent: false, timeout: 5000 };
    let isFirst = true;
    const ask = () => {
      const request = get('https://server:8443/', options, (response) => {
        const peer = response.socket.getPeerCertificate().subjectaltname;
        response.setEncoding('utf8').once('data', (self) => {
          if (isFirst) say({ self, peer });
          isFirst = false;
        });
      });
      request.on('error', (error) => say({ error: String(error) }));
      request.on('timeout', () => request.destroy(new Error('timed out')));
    };
    setInterval(ask, 500);
    process.on('SIGTERM', () => process.exit(0));
---
apiVersion: v1
kind: Service
metadata:
  name: server
spec:
  selector: { app: server }
  ports: [{ port: 8443 }]
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: server
spec:
  selector: { matchLabels: { app: server } }
  template:
    metadata:
      labels: { app: server }
      annotations:
        witan.dev/logs: server # by default, logs are hidden from the host and from kubectl
        witan.dev/secrets: greeting
    spec:
      runtimeClassName: kata-qemu-snp
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: server
          image: localhost/witan/cli:0.5.0
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          command: [/usr/local/bin/node, /programs/server.js]
          readinessProbe: { tcpSocket: { port: 8443 }, periodSeconds: 1 }
          volumeMounts: [{ name: programs, mountPath: /programs }]
      volumes: [{ name: programs, configMap: { name: programs } }]
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: client
spec:
  selector: { matchLabels: { app: client } }
  template:
    metadata:
      labels: { app: client }
      annotations:
        witan.dev/logs: client # by default, logs are hidden from the host and from kubectl
        witan.dev/secrets: greeting
    spec:
      runtimeClassName: kata-qemu-snp
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: client
          image: localhost/witan/cli:0.5.0
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          command: [/usr/local/bin/node, /programs/client.js]
          volumeMounts: [{ name: programs, mountPath: /programs }]
      volumes: [{ name: programs, configMap: { name: programs } }]
