{{- $name := include "loggerhead.name" . -}}
# Clients bootstrap through this Service, then connect to each pod by name.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "loggerhead.labels" . | nindent 4 }}
spec:
  selector: {{- include "loggerhead.selector" . | nindent 4 }}
  ports:
    - { name: kafka, port: 9092, targetPort: kafka }
    {{- if .Values.kv.enabled }}
    - { name: kv, port: 2379, targetPort: kv }
    {{- end }}
    {{- if .Values.schemas.enabled }}
    - { name: schemas, port: 8081, targetPort: schemas }
    {{- end }}
    {{- if .Values.events.enabled }}
    - { name: events, port: 8082, targetPort: events }
    {{- end }}
    {{- if .Values.s3.enabled }}
    - { name: s3, port: 9000, targetPort: s3 }
    {{- end }}
    {{- if .Values.volumes.enabled }}
    - { name: nbd, port: 10809, targetPort: nbd }
    {{- end }}
    {{- if .Values.files.enabled }}
    - { name: nfs, port: 2049, targetPort: nfs }
    {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-pods
  labels: {{- include "loggerhead.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # A broker becomes ready only after the others have reached it.
  publishNotReadyAddresses: true
  selector: {{- include "loggerhead.selector" . | nindent 4 }}
  ports:
    - { name: controller, port: 9093, targetPort: controller }
    - { name: http, port: 9644, targetPort: http }
{{- if .Values.external.domain }}
{{- /* Most clouds give a load balancer a public address. */}}
{{- $settings := merge (deepCopy .Values.settings) (include "loggerhead.settings" . | fromYaml) }}
{{- $protocol := get $settings "listener.security.protocol.map" | upper | nospace | regexFind "EXTERNAL:\\w+" }}
{{- $clientAuth := get $settings "listener.name.external.ssl.client.auth" | default (get $settings "ssl.client.auth") }}
{{- $authenticates := or (contains "SASL" $protocol) (and (hasSuffix "SSL" $protocol) (eq (toString $clientAuth) "required")) }}
{{- if not (or $authenticates .Values.external.loadBalancerSourceRanges) }}
{{- fail "external.domain would let anyone who reaches a load balancer read and delete all data: use SASL_SSL or client certificates on the listener EXTERNAL, or set external.loadBalancerSourceRanges" }}
{{- end }}
{{- range $id := untilStep 1 (int (add1 .Values.replicas)) 1 }}
{{- $pod := printf "%s-%d" $name $id }}
{{- $hostname := dict "external-dns.alpha.kubernetes.io/hostname" (printf "%s.%s" $pod $.Values.external.domain) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $pod }}
  labels: {{- include "loggerhead.labels" $ | nindent 4 }}
  annotations: {{ merge $hostname $.Values.external.annotations | toJson }}
spec:
  type: LoadBalancer
  loadBalancerSourceRanges: {{ toJson $.Values.external.loadBalancerSourceRanges }}
  # A broker may lead partitions before it is ready.
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: {{ $pod }}
  ports:
    - { name: external, port: 9094, targetPort: external }
    {{- with get $.Values.settings "loggerhead.acme.http.port" }}
    - { name: acme, port: 80, targetPort: {{ . }} }
    {{- end }}
{{- end }}
{{- end }}
