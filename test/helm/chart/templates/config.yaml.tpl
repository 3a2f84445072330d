{{- $name := .Release.Name }}
{{- $ca := genCAWithKey "ca" 1 (genPrivateKey "ecdsa") }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
data:
  greeting: {{ required "a greeting is required" .Values.greeting | quote }}
  {{- if .Values.tls }}
  ca.crt: {{ quote $ca.Cert }}
  {{- end }}
  {{- if .Values.banner }}
  banner: |+
    Welcome
{{ end }}
{{- if not .Values.existingSecret }}
{{- $stored := (lookup "v1" "Secret" .Release.Namespace $name).data | default dict }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
data:
  password: {{ b64enc .Values.password | quote }}
  token: {{ $stored.token | default (randAlphaNum 24 | b64enc) | quote }}
  {{- if .Values.tls }}
  ca.crt: {{ b64enc $ca.Cert }}
  ca.key: {{ b64enc $ca.Key }}
  {{- end }}
{{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
spec:
  selector: { app: {{ $name }} }
  ports: [{ name: sql, port: {{ .Values.port }} }]
