{{- /* The pod of a backup or a restore. It mounts the volume of one broker, and that of the backups. */ -}}
{{- define "loggerhead.backupPod" -}}
{{- $root := .root -}}
{{- $broker := printf "%s-%v" (include "loggerhead.name" $root) .id -}}
{{- $isRestore := eq (first .args) "restore" -}}
metadata:
  labels:
    app.kubernetes.io/name: loggerhead
    app.kubernetes.io/instance: {{ $root.Release.Name | quote }}
    app.kubernetes.io/component: {{ first .args }}
spec:
  {{- include "loggerhead.pod" $root | nindent 2 }}
  restartPolicy: Never
  {{- if $isRestore }}
  affinity: {{ toJson (pick $root.Values.affinity "nodeAffinity") }}
  {{- else }}
  # Only pods on the same node can share a ReadWriteOnce volume.
  affinity:
    podAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels:
              statefulset.kubernetes.io/pod-name: {{ $broker }}
  {{- end }}
  containers:
    - name: {{ first .args }}
      {{- include "loggerhead.container" $root | nindent 6 }}
      command: [loggerhead]
      {{- $folders := get $root.Values.settings "log.dirs" | default "/var/lib/loggerhead/data" }}
      args: {{ toJson (append .args (printf "--data=%s" $folders)) }}
      resources: {{ toJson $root.Values.backup.resources }}
      volumeMounts:
        - { name: data, mountPath: /var/lib/loggerhead }
        - { name: backups, mountPath: /backups, readOnly: {{ $isRestore }} }
        - { name: tmp, mountPath: /tmp }
  volumes:
    - name: data
      persistentVolumeClaim: { claimName: data-{{ $broker }} }
    - name: backups
      persistentVolumeClaim:
        claimName: {{ required "backups need a PersistentVolumeClaim: set backup.existingClaim" $root.Values.backup.existingClaim }}
    - name: tmp
      emptyDir: {}
{{- end -}}

{{- $name := include "loggerhead.name" . -}}
{{- $backup := .Values.backup -}}
{{- /* Internal topics may have three replicas even if the default is higher. */}}
{{- $copies := min 3 (dig "default.replication.factor" 3 .Values.settings | int) }}
{{- $needed := add1 (sub .Values.replicas $copies) }}
{{- if and $backup.enabled (empty $backup.restore) (lt (len $backup.brokers) (int $needed)) }}
{{- fail (printf "some partitions would be in no backup: list at least %v of the %v brokers in backup.brokers, and use a ReadWriteMany claim" $needed .Values.replicas) }}
{{- end }}
{{- range $id := ternary $backup.brokers list (or $backup.enabled (not (empty $backup.restore))) }}
{{- if gt (int $id) (int $.Values.replicas) }}
{{- fail (printf "backup.brokers has %v, but replicas is %v" $id $.Values.replicas) }}
{{- end }}
{{- if $backup.restore }}
---
# The StatefulSet takes this claim over. It stays when backup.restore is empty again.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-{{ $name }}-{{ $id }}
  labels: {{- include "loggerhead.selector" $ | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
spec:
  accessModes: [ReadWriteOnce]
  {{- with $.Values.storage.className }}
  storageClassName: {{ . }}
  {{- end }}
  resources:
    requests:
      storage: {{ $.Values.storage.size }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-restore-{{ $id }}
spec:
  backoffLimit: 2
  {{- $args := list "restore" (clean (printf "/backups/%s" $backup.restore)) (printf "--set=node.id=%v" $id) }}
  {{- if $backup.expired }}{{ $args = append $args (printf "--expired=%s" $backup.expired) }}{{ end }}
  {{- if $backup.partial }}{{ $args = append $args "--partial" }}{{ end }}
  {{- /* The command checks whether the brokers' retention would delete what it restores. */}}
  {{- range $key, $value := $.Values.settings }}
  {{- if or (hasPrefix "log.retention." $key) (eq $key "log.cleanup.policy") }}
  {{- $args = append $args (printf "--set=%s=%s" $key (ternary $value (toJson $value) (kindIs "string" $value))) }}
  {{- end }}
  {{- end }}
  template: {{- include "loggerhead.backupPod" (dict "root" $ "id" $id "args" $args) | nindent 4 }}
{{- else }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  # The name of a CronJob has at most 52 characters.
  name: {{ $name }}-bk-{{ $id }}
  labels:
    app.kubernetes.io/name: loggerhead
    app.kubernetes.io/instance: {{ $.Release.Name | quote }}
spec:
  schedule: {{ $backup.schedule | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      {{- $args := list "backup" "/backups" (printf "--keep=%v" $backup.keep) }}
      template: {{- include "loggerhead.backupPod" (dict "root" $ "id" $id "args" $args) | nindent 8 }}
{{- end }}
{{- end }}
