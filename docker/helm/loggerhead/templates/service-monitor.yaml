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
      scheme: {{ include "loggerhead.httpScheme" . }}
      {{- if eq (include "loggerhead.httpScheme" .) "https" }}
      tlsConfig:
        # Prometheus connects to the address of a pod, which no certificate has.
        serverName: {{ include "loggerhead.domain" . }}
        ca:
          secret:
            name: {{ include "loggerhead.authoritySecret" . | required "serviceMonitor needs tls.authoritySecret, to verify the brokers' certificates" }}
            key: {{ .Values.tls.truststore }}
      {{- end }}
      {{- with .Values.serviceMonitor.existingSecret }}
      basicAuth:
        username: { name: {{ . }}, key: username }
        password: { name: {{ . }}, key: password }
      {{- end }}
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels: {{- include "loggerhead.selector" . | nindent 6 }}
{{- end }}
