{{- $name := include "ottla.name" . }}
apiVersion: v1
kind: Pod
metadata:
  name: {{ $name }}-test
  {{- include "ottla.metadata" . | nindent 2 }}
  annotations:
    helm.sh/hook: test
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  securityContext: {{ toJson .Values.podSecurityContext }}
  imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
  nodeSelector: {{ toJson .Values.nodeSelector }}
  tolerations: {{ toJson .Values.tolerations }}
  containers:
    - name: record
      {{- include "ottla.image" . | nindent 6 }}
      command:
        - bash
        - -ec
        - |
          cluster="--bootstrap-server {{ $name }}-0.{{ include "ottla.domain" . }}:9094 --command-config /mnt/shared/config/admin.properties"
          topic=helm-test-$RANDOM
          kafka-topics $cluster --create --topic $topic
          trap 'kafka-topics $cluster --delete --topic $topic' EXIT
          echo hello | kafka-console-producer $cluster --topic $topic
          kafka-console-consumer $cluster --topic $topic --partition 0 --offset 0 --max-messages 1 --timeout-ms 60000 | grep -x hello
      volumeMounts:
        - {name: settings, mountPath: /mnt/shared/config, readOnly: true}
        {{- if .Values.tls.enabled }}
        - {name: tls, mountPath: /etc/kafka/secrets, readOnly: true}
        {{- end }}
  volumes:
    - {name: settings, configMap: {name: {{ $name }}}}
    {{- if .Values.tls.enabled }}
    - {name: tls, secret: {secretName: {{ include "ottla.tlsSecret" . }}}}
    {{- end }}
