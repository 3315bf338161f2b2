{{- if (.Values.networkPolicy).enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "ottla.name" . }}
  {{- include "ottla.metadata" . | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "ottla.release" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              {{- include "ottla.release" . | nindent 14 }}
    {{- /* A rule with an empty `from` would admit everybody, so an empty list makes no rule. */}}
    {{- with .Values.networkPolicy.clients }}
    - from: {{ toJson . }}
      ports: [{port: 9092}, {port: 8080}, {port: 8081}, {port: 8083}{{ if ($.Values.postgresql).enabled }}, {port: 8432}{{ end }}]
    {{- end }}
    {{- with .Values.networkPolicy.monitoring }}
    - from: {{ toJson . }}
      ports: [{port: 9404}]
    {{- end }}
    {{- if .Values.external.addresses }}
    - ports: [{port: 9095}]
    {{- end }}
{{- end }}
