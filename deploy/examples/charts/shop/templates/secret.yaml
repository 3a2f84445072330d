{{- /* As in many public charts, an upgrade reads the generated password back from the cluster. */}}
{{- $name := printf "%s-login" .Release.Name }}
{{- $old := (lookup "v1" "Secret" .Release.Namespace $name).data | default dict }}
{{- $password := .Values.password | b64enc | default $old.password }}
{{- if and .Release.IsUpgrade (not $password) }}
{{- fail "the Secret has no password; pass the current one" }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
data:
  password: {{ $password | default (randAlphaNum 16 | b64enc) }}
