apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "loggerhead.name" . }}
  labels: {{- include "loggerhead.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "loggerhead.selector" . | nindent 6 }}
