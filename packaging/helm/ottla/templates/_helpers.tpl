{{/* The name leaves room for the suffixes of services, and of the labels that Kubernetes gives to the pods. */}}
{{- define "ottla.name" -}}
{{- $default := ternary .Release.Name (printf "%s-ottla" .Release.Name) (contains "ottla" .Release.Name) -}}
{{- .Values.fullnameOverride | default $default | trunc 48 | trimSuffix "-" -}}
{{- end -}}

{{/* The domain below which each pod has its name. */}}
{{- define "ottla.domain" -}}
{{ include "ottla.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{- define "ottla.bootstrap" -}}
{{ include "ottla.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}:9092
{{- end -}}

{{/* The labels of all pods and objects of the release. */}}
{{- define "ottla.release" -}}
app.kubernetes.io/name: ottla
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "ottla.selector" -}}
{{ include "ottla.release" . }}
app.kubernetes.io/component: node
{{- end -}}

{{- define "ottla.metadata" -}}
namespace: {{ .Release.Namespace | quote }}
labels:
  {{- include "ottla.release" . | nindent 2 }}
  app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
  app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end -}}

{{- define "ottla.image" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext: {{ toJson .Values.securityContext }}
{{- end -}}

{{- define "ottla.controllers" -}}
{{- $count := int (.Values.controllerCount | default (ternary 3 1 (ge (int .Values.replicaCount) 3))) -}}
{{- if or (lt $count 1) (gt $count (int .Values.replicaCount)) -}}
{{- fail "controllerCount has to be between 1 and replicaCount" -}}
{{- end -}}
{{- $count -}}
{{- end -}}

{{/* The replication factor of topics that name none. */}}
{{- define "ottla.replicas" -}}
{{ min 3 (int .Values.replicaCount) }}
{{- end -}}

{{- define "ottla.tlsSecret" -}}
{{ .Values.tls.existingSecret | default (printf "%s-tls" (include "ottla.name" .)) }}
{{- end -}}

{{/* The secret with the users, or nothing if clients do not log in. */}}
{{- define "ottla.usersSecret" -}}
{{- if and (or .Values.auth.existingSecret .Values.auth.users) (not .Values.tls.enabled) -}}
{{- fail "auth needs tls.enabled: without TLS, passwords can be read and the ports between the nodes are open" -}}
{{- end -}}
{{- if .Values.auth.existingSecret -}}
{{ .Values.auth.existingSecret }}
{{- else if .Values.auth.users -}}
{{ include "ottla.name" . }}-users
{{- end -}}
{{- end -}}

{{- define "ottla.mechanism" -}}
{{ .Values.auth.mechanism | default "PLAIN" }}
{{- end -}}

{{/* Not empty if clients log in by SCRAM. */}}
{{- define "ottla.hasScram" -}}
{{- if ne (include "ottla.mechanism" .) "PLAIN" -}}
{{ include "ottla.usersSecret" . | required "auth.mechanism needs auth.users or auth.existingSecret" }}
{{- end -}}
{{- end -}}

{{/* The secret by which the console, the registry and Connect know each other, or nothing if none is needed. */}}
{{- define "ottla.nodeSecret" -}}
{{- if and (include "ottla.usersSecret" .) (or (.Values.schemaRegistry).enabled (.Values.connect).enabled) -}}
{{ .Values.auth.existingNodeSecret | default (printf "%s-node" (include "ottla.name" .)) }}
{{- end -}}
{{- end -}}

{{- define "ottla.clientProtocol" -}}
{{ if include "ottla.usersSecret" . }}SASL_{{ end }}{{ ternary "SSL" "PLAINTEXT" .Values.tls.enabled }}
{{- end -}}

{{/* A value as text. Helm reads numbers as floats, and would print 1.048576e+06. */}}
{{- define "ottla.text" -}}
{{- if kindIs "float64" . -}}
{{ toJson . }}
{{- else if kindIs "slice" . -}}
{{ join "," . }}
{{- else -}}
{{ . }}
{{- end -}}
{{- end -}}

{{/* Lines of a properties file. `--set config.a.b=1` makes nested maps, whose keys are joined by dots. */}}
{{- define "ottla.properties" -}}
{{- $prefix := .prefix -}}
{{- range $name, $value := .settings -}}
{{- if kindIs "map" $value -}}
{{- include "ottla.properties" (dict "prefix" (printf "%s%s." $prefix $name) "settings" $value) -}}
{{- else if not (kindIs "invalid" $value) }}
{{ $prefix }}{{ $name }}={{ include "ottla.text" $value | replace "\\" "\\\\" | replace "\n" "\\n" }}
{{- end -}}
{{- end -}}
{{- end -}}
