apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-db
spec:
  selector: { app: {{ .Release.Name }}-db }
  ports: [{ port: 5432 }]
{{- range $program, $greeting := dict "db" "" "web" .Values.greeting }}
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
      {{- include "shop.pod" (dict "root" $ "program" $program "greeting" $greeting) | nindent 6 }}
{{- end }}
