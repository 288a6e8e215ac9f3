{{- $name := include "loggerhead.name" . -}}
{{- $scheme := include "loggerhead.httpScheme" . | upper -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "loggerhead.labels" . | nindent 4 }}
spec:
  replicas: {{ ternary .Values.replicas 0 (empty .Values.backup.restore) }}
  serviceName: {{ $name }}-pods
  # A pod's ordinal is its node.id. It starts at 1, because etcd clients treat member 0 as "none".
  ordinals:
    start: 1
  # The first broker cannot become ready alone. Updates still go one by one.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "loggerhead.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "loggerhead.selector" . | nindent 8 }}
      {{- $annotations := deepCopy .Values.podAnnotations }}
      {{- if .Values.apply.declaration }}
      {{- /* A broker reads the file only when it starts. */}}
      {{- $_ := set $annotations "checksum/apply" (toJson .Values.apply | sha256sum) }}
      {{- end }}
      annotations: {{ toJson $annotations }}
    spec:
      {{- include "loggerhead.pod" . | nindent 6 }}
      affinity: {{ toJson .Values.affinity }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      terminationGracePeriodSeconds: 60
      topologySpreadConstraints:
        {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
        - topologyKey: {{ . }}
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "loggerhead.selector" $ | nindent 14 }}
        {{- end }}
      containers:
        - name: loggerhead
          {{- include "loggerhead.container" . | nindent 10 }}
          args:
            - start
            {{- $settings := include "loggerhead.settings" . | fromYaml }}
            {{- range $key, $value := .Values.settings }}{{ $_ := set $settings $key $value }}{{ end }}
            {{- range $key, $value := $settings }}
            {{- /* Without toJson, Helm would print a large number with an exponent. */}}
            - {{ printf "--set=%s=%s" $key (ternary $value (toJson $value) (kindIs "string" $value)) | quote }}
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_INDEX
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['apps.kubernetes.io/pod-index']
            - name: NODE_NAME
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
            - name: LOGGERHEAD_CLUSTER_SECRET
              valueFrom:
                secretKeyRef:
                  name: {{ .Values.existingSecret | default $name }}
                  key: cluster-secret
            {{- with .Values.env }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - { name: kafka, containerPort: 9092 }
            - { name: controller, containerPort: 9093 }
            {{- if .Values.kv.enabled }}
            - { name: kv, containerPort: 2379 }
            {{- end }}
            {{- if .Values.schemas.enabled }}
            - { name: schemas, containerPort: 8081 }
            {{- end }}
            {{- if .Values.events.enabled }}
            - { name: events, containerPort: 8082 }
            {{- end }}
            {{- if .Values.s3.enabled }}
            - { name: s3, containerPort: 9000 }
            {{- end }}
            {{- if .Values.volumes.enabled }}
            - { name: nbd, containerPort: 10809 }
            {{- end }}
            {{- if .Values.files.enabled }}
            - { name: nfs, containerPort: 2049 }
            {{- end }}
            - { name: http, containerPort: 9644 }
            {{- if .Values.external.domain }}
            - { name: external, containerPort: 9094 }
            {{- end }}
          # Only readiness depends on other pods. It waits until the replicas of this broker are in sync, so
          # a rolling update does not stop the next broker too early.
          startupProbe:
            httpGet: { path: /health/live, port: http, scheme: {{ $scheme }} }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 900
          livenessProbe:
            httpGet: { path: /health/live, port: http, scheme: {{ $scheme }} }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /health/ready, port: http, scheme: {{ $scheme }} }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 3
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/loggerhead }
            - { name: tmp, mountPath: /tmp }
            {{- if .Values.apply.declaration }}
            - { name: apply, mountPath: /etc/loggerhead/apply, readOnly: true }
            {{- end }}
            {{- if .Values.apply.existingSecret }}
            - { name: passwords, mountPath: /etc/loggerhead/passwords, readOnly: true }
            {{- end }}
            {{- if .Values.tls.existingSecret }}
            - { name: tls, mountPath: /etc/loggerhead/tls, readOnly: true }
            {{- end }}
      volumes:
        - name: tmp
          emptyDir: {}
        {{- if .Values.apply.declaration }}
        - name: apply
          configMap:
            name: {{ $name }}-apply
        {{- end }}
        {{- with .Values.apply.existingSecret }}
        - name: passwords
          secret:
            secretName: {{ . }}
        {{- end }}
        {{- with .Values.tls.existingSecret }}
        - name: tls
          secret:
            secretName: {{ . }}
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
