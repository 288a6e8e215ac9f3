{{- if not .Values.existingSecret -}}
{{- $name := include "loggerhead.name" . -}}
{{- $kept := lookup "v1" "Secret" .Release.Namespace $name | dig "data" "cluster-secret" "" -}}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "loggerhead.labels" . | nindent 4 }}
  {{- if .Values.tls.enabled }}
  annotations:
    # The secret encrypts the key of the cluster's authority in the volumes, which outlive the release.
    helm.sh/resource-policy: keep
  {{- end }}
data:
  # An upgrade keeps the secret. A pod that restarted with a new one could not reach the others.
  cluster-secret: {{ $kept | default (randAlphaNum 48 | b64enc) | quote }}
{{- end }}
