{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "zs3.name" . }}
  labels:
    {{- include "zs3.labels" . | nindent 4 }}
    {{- with .Values.serviceMonitor.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels:
      {{- include "zs3.selector" . | nindent 6 }}
      app.kubernetes.io/component: nodes
  endpoints:
    - port: s3
      path: /_zs3/metrics
      interval: {{ .Values.serviceMonitor.interval }}
      authorization:
        credentials: { name: {{ include "zs3.secretName" . | quote }}, key: metrics-token }
{{- end }}
