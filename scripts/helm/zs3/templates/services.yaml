apiVersion: v1
kind: Service
metadata:
  name: {{ include "zs3.name" . }}
  labels: {{- include "zs3.labels" . | nindent 4 }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "zs3.selector" . | nindent 4 }}
  ports:
    - { name: s3, port: 9000, targetPort: s3 }
    - { name: console, port: 9001, targetPort: console }
---
# Gives each pod a stable name. Nodes must reach each other before any of them is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "zs3.name" . }}-nodes
  labels:
    {{- include "zs3.labels" . | nindent 4 }}
    app.kubernetes.io/component: nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "zs3.selector" . | nindent 4 }}
  ports:
    - { name: s3, port: 9000, targetPort: s3 }
