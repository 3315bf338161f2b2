{{- $name := include "ottla.name" . }}
{{- if and .Values.tls.enabled (not .Values.tls.existingSecret) }}
{{- $namespace := .Release.Namespace }}
{{- $hosts := list "localhost" (printf "*.%s" (include "ottla.domain" .)) }}
{{- $services := list $name }}
{{- if (.Values.console).enabled }}{{ $services = append $services (printf "%s-console" $name) }}{{ end }}
{{- if (.Values.connect).enabled }}
{{- $services = append $services (include "ottla.connectName" .) }}
{{- $hosts = append $hosts (printf "*.%s" (include "ottla.connectDomain" .)) }}
{{- end }}
{{- range $services }}
{{- $short := printf "%s.%s" . $namespace }}
{{- $hosts = concat $hosts (list . $short (printf "%s.svc" $short) (printf "%s.svc.%s" $short $.Values.clusterDomain)) }}
{{- end }}
{{- $ips := list "127.0.0.1" }}
{{- range .Values.external.addresses }}
{{- $host := regexReplaceAll ":[0-9]+$" . "" | trimAll "[]" }}
{{- if regexMatch "^[0-9.]+$|:" $host }}{{ $ips = append $ips $host }}{{ else }}{{ $hosts = append $hosts $host }}{{ end }}
{{- end }}
{{- /* An upgrade keeps the authority, so that clients and nodes which have not restarted still trust the new certificate. */}}
{{- $before := (lookup "v1" "Secret" $namespace (printf "%s-ca" $name)).data }}
{{- $ca := "" }}
{{- if $before }}
{{- $ca = buildCustomCert (index $before "ca.crt") (index $before "ca.key") }}
{{- else }}
{{- $ca = genCAWithKey (printf "%s-ca" $name) (int (max 3650 .Values.tls.days)) (genPrivateKey "ecdsa") }}
{{- end }}
{{- $own := genSignedCertWithKey $name (uniq $ips) (uniq $hosts) (int .Values.tls.days) $ca (genPrivateKey "ecdsa") }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-ca
  {{- include "ottla.metadata" . | nindent 2 }}
data:
  ca.crt: {{ b64enc $ca.Cert }}
  ca.key: {{ b64enc $ca.Key }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-tls
  {{- include "ottla.metadata" . | nindent 2 }}
data:
  ca.crt: {{ b64enc $ca.Cert }}
  tls-combined.pem: {{ print $own.Key $own.Cert | b64enc }}
{{- end }}
{{- if and .Values.auth.users (not .Values.auth.existingSecret) }}
{{- $jaas := "org.apache.kafka.common.security.plain.PlainLoginModule required" }}
{{- range $user, $password := .Values.auth.users }}
{{- if not $password }}{{ fail (printf "auth.users.%s has no password" $user) }}{{ end }}
{{- /* The value passes the escapes of a properties file first, and then those of JAAS. */}}
{{- $quoted := include "ottla.text" $password | replace "\\" "\\\\" | replace "\"" "\\\"" | replace "\\" "\\\\" }}
{{- $jaas = printf "%s user_%s=\"%s\"" $jaas $user $quoted }}
{{- end }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-users
  {{- include "ottla.metadata" . | nindent 2 }}
data:
  {{- if include "ottla.hasScram" . }}
  {{- range $user, $password := .Values.auth.users }}
  {{- if not (regexMatch "^[A-Za-z0-9][-._A-Za-z0-9]*$" $user) }}
  {{- fail (printf "auth.users.%s: with SCRAM a name is a key of a secret, so it has only letters, digits, -, . and _" $user) }}
  {{- end }}
  {{ quote $user }}: {{ include "ottla.text" $password | b64enc }}
  {{- end }}
  {{- else }}
  jaas: {{ printf "%s;" $jaas | b64enc }}
  {{- end }}
{{- end }}
{{- if and (include "ottla.nodeSecret" .) (not .Values.auth.existingNodeSecret) }}
{{- /* An upgrade keeps the secret, because pods that have not restarted still use it. */}}
{{- $before := (lookup "v1" "Secret" .Release.Namespace (include "ottla.nodeSecret" .)).data | default dict }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "ottla.nodeSecret" . }}
  {{- include "ottla.metadata" . | nindent 2 }}
data:
  secret: {{ $before.secret | default (randAlphaNum 32 | b64enc) }}
{{- end }}
