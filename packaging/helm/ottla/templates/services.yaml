{{- $name := include "ottla.name" . }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  {{- include "ottla.metadata" . | nindent 2 }}
spec:
  selector:
    {{- include "ottla.selector" . | nindent 4 }}
  ports:
    - {name: client, port: 9092, targetPort: client}
    {{- if (.Values.schemaRegistry).enabled }}
    - {name: registry, port: 8081, targetPort: registry}
    {{- end }}
    {{- if (.Values.postgresql).enabled }}
    - {name: postgresql, port: 8432, targetPort: postgresql}
    {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  {{- include "ottla.metadata" . | nindent 2 }}
spec:
  clusterIP: None
  # No node is ready before the controllers have found each other by these names.
  publishNotReadyAddresses: true
  selector:
    {{- include "ottla.selector" . | nindent 4 }}
  ports:
    - {name: client, port: 9092, targetPort: client}
    - {name: controller, port: 9093, targetPort: controller}
    - {name: internal, port: 9094, targetPort: internal}
    - {name: metrics, port: 9404, targetPort: metrics}
{{- if and .Values.external.addresses (ne (len .Values.external.addresses) (int .Values.replicaCount)) }}
{{- fail "external.addresses needs one HOST:PORT for each of replicaCount nodes" }}
{{- end }}
{{- range $index, $address := .Values.external.addresses }}
{{- if not (regexMatch "^[][A-Za-z0-9.:-]+:[0-9]+$" (toString $address)) }}
{{- fail (printf "external.addresses: %v is not HOST:PORT" $address) }}
{{- end }}
{{- $port := splitList ":" $address | last }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-{{ $index }}-external
  {{- include "ottla.metadata" $ | nindent 2 }}
  annotations: {{ toJson $.Values.external.annotations }}
spec:
  type: {{ $.Values.external.type }}
  selector:
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ $index }}
  ports:
    - name: external
      port: {{ $port }}
      targetPort: external
      {{- if eq $.Values.external.type "NodePort" }}
      nodePort: {{ $port }}
      {{- end }}
{{- end }}
