{{- if .Values.networkPolicy.enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "loggerhead.name" . }}
  labels: {{- include "loggerhead.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "loggerhead.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    # The brokers, and the hook.
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: loggerhead
              app.kubernetes.io/instance: {{ .Release.Name | quote }}
    - from: {{ toJson .Values.networkPolicy.clients }}
      ports: [{ port: 9092 }, { port: 9094 }, {{ if .Values.kv.enabled }}{ port: 2379 }, {{ end }}{ port: 8081 }, { port: 8082 }, { port: 9000 }, { port: 10809 }, { port: 2049 }]
    - from: {{ toJson .Values.networkPolicy.monitoring }}
      ports: [{ port: 9644 }]
    {{- with get .Values.settings "loggerhead.acme.http.port" }}
    # An ACME CA validates from addresses that it does not publish.
    - ports: [{ port: {{ . }} }]
    {{- end }}
{{- end }}
