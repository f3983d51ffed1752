{{- with .Values.ingress }}
{{- if .enabled }}
{{- $hosts := dict "s3" (required "Set ingress.host." .host) }}
{{- with .consoleHost }}{{ $_ := set $hosts "console" . }}{{ end }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ include "zs3.name" $ }}
  labels: {{- include "zs3.labels" $ | nindent 4 }}
  annotations: {{ toJson .annotations }}
spec:
  {{- with .className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- with .tlsSecret }}
  tls:
    - secretName: {{ quote . }}
      hosts: {{ values $hosts | sortAlpha | toJson }}
  {{- end }}
  rules:
    {{- range $port, $host := $hosts }}
    - host: {{ quote $host }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service: { name: {{ include "zs3.name" $ }}, port: { name: {{ $port }} } }
    {{- end }}
{{- end }}
{{- end }}
