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
    sasl.enabled.mechanisms=PLAIN
    {{- end }}
    {{- include "ottla.properties" (dict "prefix" "" "settings" .Values.config) | nindent 4 }}
    {{- if .Values.tls.enabled }}
    {{- $given := get .Values.config "super.users" | default (dig "super" "users" "" .Values.config) }}
    super.users={{ list (printf "User:CN=%s" (include "ottla.name" .)) $given | compact | join ";" }}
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
