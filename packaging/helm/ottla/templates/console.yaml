{{- define "ottla.consoleSettings" -}}
{{ include "ottla.connection" . }}
{{- if include "ottla.usersSecret" . }}
{{ include "ottla.logins" . }}
{{- end }}
{{- if (.Values.schemaRegistry).enabled }}
ottla.console.schema.registry.url={{ include "ottla.registryUrl" . }}
{{- end }}
{{- if (.Values.connect).enabled }}
ottla.console.connect.url={{ include "ottla.connectUrl" . }}
{{- end }}
{{- if .Values.tls.enabled }}
{{ include "ottla.prefixed" (list "ottla.console." (include "ottla.key" .)) }}
{{ include "ottla.prefixed" (list "ottla.console.schema.registry." (include "ottla.trust" .)) }}
{{ include "ottla.prefixed" (list "ottla.console.connect." (include "ottla.trust" .)) }}
{{- end }}
{{- include "ottla.properties" (dict "prefix" "" "settings" .Values.console.config) }}
{{- end }}

{{- if (.Values.console).enabled }}
{{- $name := printf "%s-console" (include "ottla.name" .) }}
{{- $settings := include "ottla.consoleSettings" . }}
{{- $lines := list (printf "ottla.console.listeners=%s:8080" (include "ottla.listener" .)) }}
{{- if include "ottla.nodeSecret" . }}
{{- range list "schema.registry" "connect" }}
{{- $lines = append $lines (printf "ottla.console.%s.basic.auth.user.info=ottla-node:$NODE_SECRET" .) }}
{{- end }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  {{- include "ottla.metadata" . | nindent 2 }}
data:
  settings.properties: |
    {{- $settings | nindent 4 }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  {{- include "ottla.metadata" . | nindent 2 }}
spec:
  selector:
    {{- include "ottla.release" . | nindent 4 }}
    app.kubernetes.io/component: console
  ports:
    - {name: {{ include "ottla.scheme" . }}, port: 8080, targetPort: http}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  {{- include "ottla.metadata" . | nindent 2 }}
spec:
  # Sessions are in the memory of one console.
  replicas: 1
  selector:
    matchLabels:
      {{- include "ottla.release" . | nindent 6 }}
      app.kubernetes.io/component: console
  template:
    {{- $server := dict "root" . "name" $name "component" "console" "values" .Values.console "port" 8080 }}
    {{- $start := dict "settings" $settings "lines" $lines "command" "console --command-config" }}
    {{- include "ottla.serverPod" (merge $server $start) | nindent 4 }}
{{- end }}
