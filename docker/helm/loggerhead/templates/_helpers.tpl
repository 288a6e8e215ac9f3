{{/* The name of the StatefulSet. It leaves room for the suffixes of pods, Services and the hook. */}}
{{- define "loggerhead.name" -}}
{{- $name := ternary .Release.Name (printf "%s-loggerhead" .Release.Name) (contains "loggerhead" .Release.Name) -}}
{{- if gt (len $name) 46 -}}
{{- fail (printf "the name %s has more than 46 characters: choose a shorter release name" $name) -}}
{{- end -}}
{{- $name -}}
{{- end -}}

{{/* The host name of the Service for clients. */}}
{{- define "loggerhead.host" -}}
{{ include "loggerhead.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{/* The host name of the headless Service. It has the addresses of all pods, and each pod has a name below it. */}}
{{- define "loggerhead.domain" -}}
{{ include "loggerhead.name" . }}-pods.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{- define "loggerhead.selector" -}}
app.kubernetes.io/name: loggerhead
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/component: broker
{{- end -}}

{{- define "loggerhead.labels" -}}
{{ include "loggerhead.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
{{- end -}}

{{/* Not empty if the ports have TLS. */}}
{{- define "loggerhead.tls" -}}
{{ if or .Values.tls.enabled .Values.tls.existingSecret }}true{{ end }}
{{- end -}}

{{/* The Secret with the authority that clients of the brokers trust. Empty if none is known. */}}
{{- define "loggerhead.authoritySecret" -}}
{{ if include "loggerhead.tls" . }}{{ .Values.tls.authoritySecret | default .Values.tls.existingSecret }}{{ end }}
{{- end -}}

{{/* The scheme of the port for health and metrics. `settings` may override what the chart chooses. */}}
{{- define "loggerhead.httpScheme" -}}
{{- $tls := dig "loggerhead.http.tls.enable" (include "loggerhead.tls" .) .Values.settings -}}
{{ ternary "https" "http" (eq (lower (toString $tls)) "true") }}
{{- end -}}

{{/* The settings of a broker. None may depend on `replicas`, or a change of it would restart all pods. */}}
{{- define "loggerhead.settings" -}}
{{- $name := include "loggerhead.name" . -}}
{{- $domain := include "loggerhead.domain" . -}}
{{- $isPlain := empty (include "loggerhead.tls" .) -}}
{{- $protocol := ternary "PLAINTEXT" "SSL" $isPlain -}}
{{- $outside := .Values.external.domain -}}
node.id: $(POD_INDEX)
loggerhead.node.host: $(NODE_NAME)
listeners: CLIENT://:9092,CONTROLLER://:9093{{ if $outside }},EXTERNAL://:9094{{ end }}
advertised.listeners: CLIENT://$(POD_NAME).{{ $domain }}:9092,CONTROLLER://$(POD_NAME).{{ $domain }}:9093
  {{- if $outside }},EXTERNAL://$(POD_NAME).{{ $outside }}:9094{{ end }}
listener.security.protocol.map: CLIENT:{{ $protocol }},CONTROLLER:{{ $protocol }},EXTERNAL:{{ $protocol }}
inter.broker.listener.name: CLIENT
controller.listener.names: CONTROLLER
controller.quorum.voters: 1@{{ $name }}-1.{{ $domain }}:9093,2@{{ $name }}-2.{{ $domain }}:9093,3@{{ $name }}-3.{{ $domain }}:9093
controller.quorum.bootstrap.servers: {{ $domain }}:9093
default.replication.factor: 3
min.insync.replicas: 2
{{- /* Brokers know only the default domain, and refuse a scraper that uses a Service's name in another. */}}
{{- if ne .Values.clusterDomain "cluster.local" }}
loggerhead.http.allowed.hosts: "*.svc.{{ .Values.clusterDomain }}"
{{- end }}
{{- if .Values.apply.declaration }}
loggerhead.apply.file: /etc/loggerhead/apply/cluster.yaml
{{- end }}
{{- if .Values.backup.enabled }}
loggerhead.backup.brokers: {{ join "," .Values.backup.brokers | quote }}
{{- end }}
{{- if .Values.tls.existingSecret }}
ssl.keystore.location: /etc/loggerhead/tls/{{ .Values.tls.keystore }}
ssl.truststore.location: /etc/loggerhead/tls/{{ .Values.tls.truststore }}
{{- else if .Values.tls.enabled }}
loggerhead.certificates.source: cluster
loggerhead.certificates.names: {{ include "loggerhead.host" . }},{{ $name }}.{{ .Release.Namespace }}.svc,{{ $name }}.{{ .Release.Namespace }},{{ $name }},{{ $domain }}
{{- end }}
{{- if not $isPlain }}
loggerhead.http.tls.enable: true
loggerhead.schemas.listeners: https://:8081
{{- end }}
{{- if .Values.kv.enabled }}
loggerhead.kv.listeners: {{ ternary "http" "https" $isPlain }}://:2379
{{- else }}
loggerhead.kv.enable: false
{{- end }}
{{- if .Values.events.enabled }}
loggerhead.events.listeners: {{ ternary "http" "https" $isPlain }}://:8082
{{- end }}
{{- if .Values.s3.enabled }}
loggerhead.s3.listeners: {{ ternary "http" "https" $isPlain }}://:9000
{{- end }}
{{- if .Values.volumes.enabled }}
loggerhead.volumes.listeners: {{ ternary "nbd" "nbds" $isPlain }}://:10809
{{- end }}
{{- if .Values.files.enabled }}
loggerhead.files.listeners: nfs://:2049
{{- end }}
{{- /* The console shares its port with the metrics, so it would let in those whom `clients` keeps out. */}}
{{- if kindIs "bool" .Values.console.enabled }}
loggerhead.console.enable: {{ .Values.console.enabled }}
{{- else if and .Values.networkPolicy.enabled .Values.networkPolicy.clients }}
loggerhead.console.enable: false
{{- end }}
{{- if not .Values.schemas.enabled }}
loggerhead.schemas.enable: false
{{- end }}
{{- end -}}

{{/* What the pods of the brokers and of the hook have in common. */}}
{{- define "loggerhead.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{ toJson .Values.podSecurityContext }}
imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
{{- end -}}

{{- define "loggerhead.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities:
    drop: [ALL]
{{- end -}}
