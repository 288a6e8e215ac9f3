{{- with .Values.apply.declaration }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "loggerhead.name" $ }}-apply
  labels: {{- include "loggerhead.labels" $ | nindent 4 }}
data:
  {{- /* Text is passed on as it is, so that errors name its own lines. */}}
  cluster.yaml: {{ ternary . (toYaml .) (kindIs "string" .) | toJson }}
  {{- range $name, $text := $.Values.apply.files }}
  {{ toJson $name }}: {{ toJson $text }}
  {{- end }}
{{- end }}
