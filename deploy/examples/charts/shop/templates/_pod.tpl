{{/* The containers and volumes of a pod that runs one of the programs. */}}
{{- define "shop.pod" -}}
securityContext: { runAsNonRoot: true, runAsUser: 65532, seccompProfile: { type: RuntimeDefault } }
containers:
  - name: app
    image: {{ .root.Values.image }}
    command: [/usr/local/bin/node, /programs/{{ .program }}.js]
    args: [{{ .root.Release.Name }}-db, {{ .greeting | default "ping" | quote }}]
    securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
    volumeMounts:
      - { name: programs, mountPath: /programs }
      - { name: login, mountPath: /login }
volumes:
  - { name: programs, configMap: { name: {{ .root.Release.Name }}-programs } }
  - { name: login, secret: { secretName: {{ .root.Release.Name }}-login } }
{{- end }}
