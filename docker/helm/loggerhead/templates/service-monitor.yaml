{{- if .Values.serviceMonitor.enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "loggerhead.name" . }}
  labels: {{ merge (include "loggerhead.labels" . | fromYaml) .Values.serviceMonitor.labels | toJson }}
spec:
  # Only the headless Service has this port, so each pod is scraped once.
  endpoints:
    - port: http
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels: {{- include "loggerhead.selector" . | nindent 6 }}
{{- end }}
