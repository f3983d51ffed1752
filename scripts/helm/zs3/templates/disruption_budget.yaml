{{- if ne .Values.mode "single" }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "zs3.name" . }}
  labels: {{- include "zs3.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "zs3.selector" . | nindent 6 }}
{{- end }}
