{{- /* Before an upgrade lowers `nodes`, one Job for each surplus pod moves its data to the others. */}}
{{- $name := include "zs3.name" . }}
{{- $suffix := include "zs3.nodeSuffix" . }}
{{- $replicas := include "zs3.installedNodes" . | int }}
{{- range $ordinal := untilStep (int .Values.nodes) $replicas 1 }}
{{- with $ }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-drain-{{ $ordinal }}
  labels: {{- include "zs3.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 2
  # The pod has none of the chart's labels, so that no Service sends it requests.
  template:
    spec:
      restartPolicy: Never
      {{- include "zs3.podSettings" . | nindent 6 }}
      containers:
        - name: drain
          {{- include "zs3.containerSettings" . | nindent 10 }}
          args:
            - nodes
            - remove
            - {{ $name }}-{{ $ordinal }}{{ $suffix }}
            # The values may ask for fewer nodes than replicas. This flag never loses data.
            - --force
            # A pod that was never scheduled is not a node.
            - --ignore-unknown
            - --host={{ $name }}-0{{ trimSuffix ":9000" $suffix }}
            {{- with .Values.settings.region }}
            - --region={{ . }}
            {{- end }}
          env:
            - name: ZS3_ACCESS_KEY
              valueFrom:
                secretKeyRef: { name: {{ include "zs3.secretName" . | quote }}, key: access-key }
            - name: ZS3_SECRET_KEY
              valueFrom:
                secretKeyRef: { name: {{ include "zs3.secretName" . | quote }}, key: secret-key }
          volumeMounts:
            - { name: tmp, mountPath: /tmp }
      volumes:
        - { name: tmp, emptyDir: {} }
{{- end }}
{{- end }}
