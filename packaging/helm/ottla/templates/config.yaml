{{- $replicas := int (include "ottla.replicas" .) }}
{{- $minIsr := ternary 2 1 (ge $replicas 3) }}
{{- $client := include "ottla.clientProtocol" . }}
{{- $between := ternary "SSL" "PLAINTEXT" .Values.tls.enabled }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "ottla.name" . }}
  {{- include "ottla.metadata" . | nindent 2 }}
data:
  server.properties: |
    log.dirs=/var/lib/kafka/data/logs
    listener.security.protocol.map=CLIENT:{{ $client }},EXTERNAL:{{ $client }},INTERNAL:{{ $between }},CONTROLLER:{{ $between }}
    inter.broker.listener.name=INTERNAL
    controller.listener.names=CONTROLLER
    default.replication.factor={{ $replicas }}
    min.insync.replicas={{ $minIsr }}
    offsets.topic.replication.factor={{ $replicas }}
    transaction.state.log.replication.factor={{ $replicas }}
    transaction.state.log.min.isr={{ $minIsr }}
    share.coordinator.state.topic.replication.factor={{ $replicas }}
    share.coordinator.state.topic.min.isr={{ $minIsr }}
    {{- if .Values.tls.enabled }}
    ssl.keystore.type=PEM
    ssl.keystore.location=/etc/kafka/secrets/tls-combined.pem
    ssl.truststore.type=PEM
    ssl.truststore.location=/etc/kafka/secrets/ca.crt
    listener.name.internal.ssl.client.auth=required
    listener.name.controller.ssl.client.auth=required
    {{- end }}
    {{- if include "ottla.usersSecret" . }}
    sasl.enabled.mechanisms={{ include "ottla.mechanism" . }}
    {{- end }}
    {{- if .Values.auth.authorizer }}
    {{- $_ := include "ottla.usersSecret" . | required "auth.authorizer needs auth.users or auth.existingSecret" }}
    authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
    {{- end }}
    {{- if (.Values.racks).enabled }}
    replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector
    {{- $subnets := list }}
    {{- range $zone, $ofZone := .Values.racks.subnets }}
    {{- range $ofZone }}{{ $subnets = append $subnets (printf "%s:%s" . $zone) }}{{ end }}
    {{- end }}
    {{- with $subnets }}
    ottla.rack.subnets={{ join "," . }}
    {{- end }}
    {{- else if (.Values.racks).subnets }}
    {{- fail "racks.subnets needs racks.enabled" }}
    {{- end }}
    {{- if (.Values.tieredStorage).enabled }}
    {{- $tier := .Values.tieredStorage }}
    remote.log.storage.system.enable=true
    rsm.config.storage.s3.bucket.name={{ required "tieredStorage.enabled needs tieredStorage.bucket" $tier.bucket }}
    rsm.config.storage.s3.region={{ required "tieredStorage.enabled needs tieredStorage.region" $tier.region }}
    rlmm.config.remote.log.metadata.topic.replication.factor={{ $replicas }}
    rlmm.config.remote.log.metadata.topic.min.isr={{ $minIsr }}
    {{- $retentions := dict "log.retention.ms" $tier.retentionMs "log.local.retention.ms" $tier.localRetentionMs }}
    {{- include "ottla.properties" (dict "prefix" "" "settings" $retentions) | nindent 4 }}
    {{- end }}
    {{- if (.Values.schemaRegistry).enabled }}
    {{- if include "ottla.usersSecret" . }}
    schema.registry.ottla.login.enable=true
    {{- else }}
    {{- include "ottla.prefixed" (list "schema.registry.kafkastore." (include "ottla.connection" .)) | nindent 4 }}
    {{- if .Values.tls.enabled }}
    {{- include "ottla.prefixed" (list "schema.registry." (include "ottla.keyAndTrust" .)) | nindent 4 }}
    {{- end }}
    {{- end }}
    {{- include "ottla.properties" (dict "prefix" "schema.registry." "settings" .Values.schemaRegistry.config) | replace "schema.registry.schema.registry." "schema.registry." | nindent 4 }}
    {{- end }}
    {{- if (.Values.postgresql).enabled }}
    {{- if not (include "ottla.usersSecret" .) }}
    ottla.rest.ottla.anonymous.enable=true
    {{- include "ottla.prefixed" (list "ottla.rest.client." (include "ottla.connection" .)) | nindent 4 }}
    {{- end }}
    {{- if (.Values.schemaRegistry).enabled }}
    ottla.rest.schema.registry.url={{ include "ottla.registryUrl" . }}
    {{- end }}
    {{- if (.Values.connect).enabled }}
    ottla.rest.ottla.connect.url={{ include "ottla.connectUrl" . }}
    {{- end }}
    {{- if .Values.tls.enabled }}
    {{- include "ottla.prefixed" (list "ottla.rest.schema.registry." (include "ottla.trust" .)) | nindent 4 }}
    {{- include "ottla.prefixed" (list "ottla.rest.ottla.connect." (include "ottla.trust" .)) | nindent 4 }}
    {{- end }}
    {{- end }}
    {{- include "ottla.properties" (dict "prefix" "" "settings" .Values.config) | nindent 4 }}
    {{- if .Values.tls.enabled }}
    {{- $given := get .Values.config "super.users" | default (dig "super" "users" "" .Values.config) }}
    {{- $users := list (printf "User:CN=%s" (include "ottla.name" .)) $given }}
    {{- range .Values.auth.superUsers }}{{ $users = append $users (printf "User:%s" (trimPrefix "User:" .)) }}{{ end }}
    super.users={{ $users | compact | join ";" }}
    {{- end }}
  # For tools inside of a pod, on port 9094.
  admin.properties: |
    security.protocol={{ $between }}
    {{- if .Values.tls.enabled }}
    ssl.keystore.type=PEM
    ssl.keystore.location=/etc/kafka/secrets/tls-combined.pem
    ssl.truststore.type=PEM
    ssl.truststore.location=/etc/kafka/secrets/ca.crt
    {{- end }}
