{{- $name := include "loggerhead.name" . -}}
{{- $domain := include "loggerhead.domain" . -}}
{{- $authority := include "loggerhead.authoritySecret" . -}}
# Every revision has this hook, because a rollback runs the hooks of the revision to which it returns.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-scale-down-check
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 0
  template:
    metadata:
      labels:
        app.kubernetes.io/name: loggerhead
        app.kubernetes.io/instance: {{ .Release.Name | quote }}
        app.kubernetes.io/component: scale-down-check
    spec:
      {{- include "loggerhead.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: check
          {{- include "loggerhead.container" . | nindent 10 }}
          command:
            - node
            - --input-type=module
            - --eval
            - | {{- .Files.Get "files/check-scale-down.mjs" | nindent 14 }}
            - --
            # The Service may still lead to a broker that was just removed, and that one lists itself.
            - --brokers={{ $name }}-1.{{ $domain }}:9092,{{ $name }}-2.{{ $domain }}:9092,{{ $name }}-3.{{ $domain }}:9092
            {{- if $authority }}
            - --tls-ca=/etc/loggerhead/tls/authority.pem
            {{- else if .Values.tls.enabled }}
            - --tls
            {{- end }}
          env:
            - name: REPLICAS
              value: {{ .Values.replicas | quote }}
            - name: NEXT_POD
              value: {{ $name }}-{{ add1 .Values.replicas }}.{{ $domain }}
            {{- with .Values.scaleDownCheck.env }}{{ toYaml . | nindent 12 }}{{ end }}
          resources:
            requests: { cpu: 100m, memory: 128Mi }
      {{- if $authority }}
          volumeMounts:
            - { name: tls, mountPath: /etc/loggerhead/tls, readOnly: true }
      volumes:
        - name: tls
          secret:
            secretName: {{ $authority }}
            # Without the Secret, the pod would never start, and so block the upgrade that repairs this.
            optional: true
            items:
              - { key: {{ .Values.tls.truststore }}, path: authority.pem }
      {{- end }}
