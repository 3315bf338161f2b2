{{- if include "ottla.hasScram" . }}
{{- $name := include "ottla.name" . }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-users
  {{- include "ottla.metadata" . | nindent 2 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade,post-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 10
  template:
    metadata:
      labels:
        {{- include "ottla.release" . | nindent 8 }}
        app.kubernetes.io/component: users
    spec:
      restartPolicy: OnFailure
      {{- include "ottla.pod" . | nindent 6 }}
      containers:
        - name: users
          {{- include "ottla.image" . | nindent 10 }}
          command:
            - bash
            - -ec
            - |
              cluster="--bootstrap-server {{ include "ottla.internal" . }} --command-config /mnt/shared/config/admin.properties"
              for file in /etc/kafka/users/*; do
                password=$(<"$file")
                # A properties file takes every character but the backslash as it is.
                printf '%s\n' "{{ include "ottla.mechanism" . }}=password=${password//\\/\\\\}" >/tmp/user.properties
                kafka-configs $cluster --alter --entity-type users --entity-name "${file##*/}" --add-config-file /tmp/user.properties
              done
          resources:
            requests: {cpu: 10m, memory: 32Mi}
          volumeMounts:
            - {name: settings, mountPath: /mnt/shared/config, readOnly: true}
            - {name: tls, mountPath: /etc/kafka/secrets, readOnly: true}
            - {name: users, mountPath: /etc/kafka/users, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: settings, configMap: {name: {{ $name }}}}
        - {name: tls, secret: {secretName: {{ include "ottla.tlsSecret" . }}}}
        - {name: users, secret: {secretName: {{ include "ottla.usersSecret" . }}}}
        - {name: tmp, emptyDir: {medium: Memory}}
{{- end }}
