{{- $name := include "zs3.name" . }}
{{- $suffix := include "zs3.nodeSuffix" . }}
{{- $isCluster := ne .Values.mode "single" }}
{{- if and (eq .Values.mode "peers") (lt (int .Values.nodes) 3) }}
{{- fail "A cluster of peers needs at least 3 nodes." }}
{{- end }}
{{- /* The annotation holds the size as it was written, whereas Kubernetes normalizes the claim's. */}}
{{- $size := .Values.persistence.size }}
{{- $installed := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "metadata" "annotations" "zs3/volume-size" $size }}
{{- if ne $installed $size }}
{{- fail (printf "Kubernetes cannot change persistence.size from %s to %s in place. Enlarge each volume claim, run `kubectl delete statefulset %s --cascade=orphan -n %s`, and upgrade again. The pods keep running." $installed $size $name .Release.Namespace) }}
{{- end }}
{{- include "zs3.requireSafeRollout" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "zs3.labels" . | nindent 4 }}
  annotations:
    zs3/volume-size: {{ quote $size }}
    zs3/rollout: {{ include "zs3.rolloutChecksum" . | quote }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ ternary (int .Values.nodes) 1 $isCluster }}
  # No node of a new cluster becomes ready before the others have started.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "zs3.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "zs3.labels" . | nindent 8 }}
      annotations:
        # Restarts the pods when the configuration or the chart's own Secret changes.
        checksum/config: {{ print (include (print .Template.BasePath "/config_map.yaml") .) (toJson .Values.secrets) | sha256sum | quote }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- include "zs3.podSettings" . | nindent 6 }}
      {{- if .Values.affinity }}
      affinity: {{ toJson .Values.affinity }}
      {{- else if $isCluster }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "zs3.selector" . | nindent 20 }}
      {{- end }}
      containers:
        - name: zs3
          {{- include "zs3.containerSettings" . | nindent 10 }}
          args:
            - serve
            - --config=/etc/zs3/zs3.json
            - --data-dir=/data
            - {{ ternary "--host=::" "--host=0.0.0.0" .Values.ipv6 | quote }}
            - --port=9000
            {{- if $isCluster }}
            - --distributed
            - --discovery=off
            - --advertise=$(POD_NAME){{ $suffix }}
            {{- end }}
            {{- if eq .Values.mode "peers" }}
            # The first three pods form the cluster. A fixed number lets it grow without a restart.
            - --expect-nodes=3
            - --bootstrap={{ $name }}-0{{ $suffix }},{{ $name }}-1{{ $suffix }},{{ $name }}-2{{ $suffix }}
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
            {{- range $variable, $key := include "zs3.secretKeys" . | fromYaml }}
            - name: {{ $variable }}
              valueFrom:
                secretKeyRef: { name: {{ include "zs3.secretName" $ | quote }}, key: {{ $key }} }
            {{- end }}
            - name: ZS3_PREVIOUS_SECRET
              valueFrom:
                secretKeyRef: { name: {{ include "zs3.secretName" . | quote }}, key: previous-secret, optional: true }
            {{- with .Values.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - { name: s3, containerPort: 9000 }
            - { name: console, containerPort: 9001 }
          # Recovery after a crash can delay the listener. A restart would not shorten it.
          startupProbe:
            httpGet: { path: /minio/health/live, port: s3 }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 900
          livenessProbe:
            httpGet: { path: /minio/health/live, port: s3 }
            timeoutSeconds: 5
            failureThreshold: 6
          # Checks only reads, because clients must still be able to read from and delete on a
          # server whose disk is full.
          readinessProbe:
            httpGet: { path: /minio/health/cluster/read, port: s3 }
            periodSeconds: 5
            timeoutSeconds: 5
          {{- if $isCluster }}
          # The Service sends requests to a stopping pod for a moment longer.
          lifecycle:
            preStop:
              exec: { command: [sleep, "5"] }
          {{- end }}
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: config, mountPath: /etc/zs3, readOnly: true }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - { name: config, configMap: { name: {{ $name }} } }
        - { name: tmp, emptyDir: {} }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: { storage: {{ quote .Values.persistence.size }} }
