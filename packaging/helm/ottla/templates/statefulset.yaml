{{- $name := include "ottla.name" . }}
{{- $domain := include "ottla.domain" . }}
{{- $controllers := int (include "ottla.controllers" .) }}
{{- $bind := .Values.bindAddress }}
{{- $external := .Values.external.addresses }}
{{- $hasScram := include "ottla.hasScram" . }}
{{- $voters := list }}
{{- range until $controllers }}
{{- $voters = append $voters (printf "%d@%s-%d.%s:9093" . $name . $domain) }}
{{- end }}
{{- $topics := list }}
{{- range .Values.topics }}
{{- $replicas := int (.replicationFactor | default (include "ottla.replicas" $)) }}
{{- $topic := printf "%s:%d:%d" (required "each of topics needs a name" .name) (int (.partitions | default 1)) $replicas }}
{{- $topics = append $topics (list $topic .cleanupPolicy | compact | join ":") }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  {{- include "ottla.metadata" . | nindent 2 }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ int .Values.replicaCount }}
  # The first node is ready only when a majority of the controllers runs.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "ottla.selector" . | nindent 6 }}
      # A selector cannot change. This keeps an upgrade from starting a second quorum beside the first.
      ottla-controllers: "{{ $controllers }}"
  template:
    metadata:
      labels:
        {{- include "ottla.selector" . | nindent 8 }}
        ottla-controllers: "{{ $controllers }}"
        {{- with .Values.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      annotations:
        {{- /* The nodes read the users of PLAIN at their start. Those of SCRAM change without a restart. */}}
        {{- $logins := ternary dict (pick .Values.auth "users" "existingSecret") (not (empty $hasScram)) }}
        checksum/settings: {{ print (include (print .Template.BasePath "/config.yaml") .) (toJson $logins) | sha256sum | quote }}
        {{- if .Values.prometheusAnnotations }}
        prometheus.io/scrape: "true"
        prometheus.io/port: "9404"
        {{- end }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ add (int .Values.safeToStopSeconds) 60 }}
      securityContext: {{ toJson .Values.podSecurityContext }}
      imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      {{- if and (.Values.racks).enabled (not .Values.topologySpreadConstraints) }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels:
              {{- include "ottla.selector" . | nindent 14 }}
      {{- else }}
      topologySpreadConstraints: {{ toJson .Values.topologySpreadConstraints }}
      {{- end }}
      priorityClassName: {{ quote .Values.priorityClassName }}
      affinity:
        {{- with .Values.affinity }}
        {{- toYaml . | nindent 8 }}
        {{- else }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    {{- include "ottla.selector" . | nindent 20 }}
        {{- end }}
      containers:
        - name: ottla
          {{- include "ottla.image" . | nindent 10 }}
          command:
            - bash
            - -ec
            - |
              export KAFKA_NODE_ID=${POD_NAME##*-} KAFKA_PROCESS_ROLES=broker
              if [ "$KAFKA_NODE_ID" -lt {{ $controllers }} ]; then
                KAFKA_PROCESS_ROLES+=,controller
                KAFKA_LISTENERS+=",CONTROLLER://{{ $bind }}:9093"
              fi
              {{- if $external }}
              addresses=({{ range $external }} {{ squote . }}{{ end }} )
              KAFKA_LISTENERS+=",EXTERNAL://{{ $bind }}:9095"
              KAFKA_ADVERTISED_LISTENERS+=",EXTERNAL://${addresses[KAFKA_NODE_ID]:?}"
              {{- end }}
              {{- if (.Values.racks).enabled }}
              : "${KAFKA_BROKER_RACK:?racks.enabled needs the label topology.kubernetes.io/zone on the pod, which Kubernetes copies from its node from 1.35 on}"
              {{- end }}
              exec ottla container run --log-format {{ .Values.logFormat }}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: CLUSTER_ID
              value: {{ .Values.clusterId | default (printf "%sA" (printf "%s/%s/%d" .Release.Namespace $name $controllers | sha256sum | trunc 21)) | quote }}
            - name: KAFKA_CONTROLLER_QUORUM_VOTERS
              value: {{ join "," $voters | quote }}
            - name: KAFKA_LISTENERS
              value: "CLIENT://{{ $bind }}:9092,INTERNAL://{{ $bind }}:9094"
            - name: KAFKA_ADVERTISED_LISTENERS
              value: "CLIENT://$(POD_NAME).{{ $domain }}:9092,INTERNAL://$(POD_NAME).{{ $domain }}:9094"
            - name: KAFKA_OTTLA_HTTP_LISTENER
              value: "{{ $bind }}:9404"
            - name: KAFKA_LOG4J_ROOT_LOGLEVEL
              value: {{ quote .Values.logLevel }}
            {{- if (.Values.racks).enabled }}
            - name: KAFKA_BROKER_RACK
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            {{- end }}
            {{- if (.Values.schemaRegistry).enabled }}
            - name: KAFKA_SCHEMA_REGISTRY_LISTENERS
              value: "{{ include "ottla.listener" . }}:8081"
            - name: KAFKA_SCHEMA_REGISTRY_HOST_NAME
              value: "$(POD_NAME).{{ $domain }}"
            {{- with include "ottla.nodeSecret" . }}
            - name: KAFKA_SCHEMA_REGISTRY_OTTLA_LOGIN_NODE_SECRET
              valueFrom: {secretKeyRef: {name: {{ . }}, key: secret}}
            {{- end }}
            {{- end }}
            {{- if (.Values.postgresql).enabled }}
            - name: KAFKA_OTTLA_POSTGRESQL_LISTENER
              value: "{{ $bind }}:8432"
            {{- if and (.Values.schemaRegistry).enabled (include "ottla.nodeSecret" .) }}
            - name: KAFKA_OTTLA_REST_SCHEMA_REGISTRY_BASIC_AUTH_USER_INFO
              value: "ottla-node:$(KAFKA_SCHEMA_REGISTRY_OTTLA_LOGIN_NODE_SECRET)"
            {{- end }}
            {{- end }}
            {{- with $secret := and (.Values.tieredStorage).enabled (.Values.tieredStorage).existingSecret }}
            {{- range list "AWS_ACCESS_KEY_ID" "AWS_SECRET_ACCESS_KEY" }}
            - name: {{ . }}
              valueFrom: {secretKeyRef: {name: {{ $secret }}, key: {{ . }}}}
            {{- end }}
            {{- end }}
            {{- if $topics }}
            - name: KAFKA_CREATE_TOPICS
              value: {{ join ";" $topics | quote }}
            - name: KAFKA_CREATE_TOPICS_SEPARATOR
              value: ";"
            {{- end }}
            {{- with $secret := and (not $hasScram) (include "ottla.usersSecret" .) }}
            {{- range list "CLIENT" "EXTERNAL" }}
            - name: KAFKA_LISTENER_NAME_{{ . }}_PLAIN_SASL_JAAS_CONFIG
              valueFrom: {secretKeyRef: {name: {{ $secret }}, key: jaas}}
            {{- end }}
            {{- end }}
            {{- with .Values.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - {name: client, containerPort: 9092}
            - {name: controller, containerPort: 9093}
            - {name: internal, containerPort: 9094}
            {{- if $external }}
            - {name: external, containerPort: 9095}
            {{- end }}
            {{- if (.Values.schemaRegistry).enabled }}
            - {name: registry, containerPort: 8081}
            {{- end }}
            {{- if (.Values.postgresql).enabled }}
            - {name: postgresql, containerPort: 8432}
            {{- end }}
            - {name: metrics, containerPort: 9404}
          startupProbe:
            httpGet: {path: /live, port: metrics}
            periodSeconds: 1
            failureThreshold: 600
          livenessProbe:
            httpGet: {path: /live, port: metrics}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /ready, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 5
          {{- if gt (int .Values.replicaCount) 1 }}
          lifecycle:
            preStop:
              exec:
                command:
                  - ottla
                  - safe-to-stop
                  - --server-config=/opt/kafka/config/server.properties
                  - --wait-seconds={{ int .Values.safeToStopSeconds }}
          {{- end }}
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kafka/data}
            - {name: settings, mountPath: /mnt/shared/config, readOnly: true}
            - {name: written, mountPath: /opt/kafka/config}
            - {name: tmp, mountPath: /tmp}
            {{- if .Values.tls.enabled }}
            - {name: tls, mountPath: /etc/kafka/secrets, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - {name: settings, configMap: {name: {{ $name }}}}
        - {name: written, emptyDir: {medium: Memory}}
        - {name: tmp, emptyDir: {}}
        {{- if .Values.tls.enabled }}
        - {name: tls, secret: {secretName: {{ include "ottla.tlsSecret" . }}}}
        {{- end }}
        {{- if not .Values.persistence.enabled }}
        - {name: data, emptyDir: {}}
        {{- end }}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
  {{- if .Values.persistence.enabled }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size }}
  {{- end }}
