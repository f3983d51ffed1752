{{/* The name of the resources. It leaves room for the suffixes of pods and their labels. */}}
{{- define "zs3.name" -}}
{{- ternary .Release.Name (printf "%s-zs3" .Release.Name) (contains "zs3" .Release.Name) | trunc 50 | trimSuffix "-" -}}
{{- end -}}

{{- define "zs3.selector" -}}
app.kubernetes.io/name: zs3
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "zs3.labels" -}}
{{ include "zs3.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end -}}

{{- define "zs3.secretName" -}}
{{- .Values.existingSecret | default (include "zs3.name" .) -}}
{{- end -}}

{{/* The part of a pod's address that follows its name. */}}
{{- define "zs3.nodeSuffix" -}}
.{{ include "zs3.name" . }}-nodes.{{ .Release.Namespace }}.svc:9000
{{- end -}}

{{/*
Maps each variable that the pods need to its key in the Secret. The pods name every key, so that a
missing one prevents the start instead of selecting the default credentials or another deployment.
*/}}
{{- define "zs3.secretKeys" -}}
ZS3_ACCESS_KEY: access-key
ZS3_SECRET_KEY: secret-key
{{- if ne .Values.mode "single" }}
ZS3_CLUSTER_SECRET: cluster-secret
{{- end }}
{{- if eq .Values.mode "postgres" }}
ZS3_INDEX: index
{{- end }}
{{- if .Values.serviceMonitor.enabled }}
ZS3_METRICS_TOKEN: metrics-token
{{- end }}
{{- if .Values.encryption.enabled }}
ZS3_ENCRYPTION_KEYS: encryption-keys
{{- end }}
{{- range $index, $name := keys .Values.users | sortAlpha }}
USER_SECRET_{{ $index }}: user-{{ $name }}
{{- end }}
{{- end -}}

{{/* The settings that the servers' pods share with those of the Jobs. */}}
{{- define "zs3.podSettings" -}}
# A Service named zs3 would otherwise set ZS3_PORT to a URL.
enableServiceLinks: false
automountServiceAccountToken: false
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
{{- end -}}

{{- define "zs3.containerSettings" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
# With this policy, `kubectl describe pod` shows why the program has failed.
terminationMessagePolicy: FallbackToLogsOnError
resources: {{ toJson .Values.resources }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end -}}

{{/* A digest of everything that may restart the pods. */}}
{{- define "zs3.rolloutChecksum" -}}
{{- omit .Values "nodes" "allowDowntime" "service" | toJson | print .Chart.Version | sha256sum -}}
{{- end -}}

{{/* The number of installed pods. A change of the volume size leaves them without a StatefulSet. */}}
{{- define "zs3.installedNodes" -}}
{{- $name := include "zs3.name" . }}
{{- $installed := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $count := dig "spec" "replicas" 0 $installed }}
{{- if and .Release.IsUpgrade (not $installed) }}
{{- range lookup "v1" "Pod" .Release.Namespace "" | dig "items" list }}
{{- if regexMatch (printf "^%s-[0-9]+$" $name) .metadata.name }}
{{- $count = splitList "-" .metadata.name | last | add1 | max $count }}
{{- end }}
{{- end }}
{{- end }}
{{- $count }}
{{- end -}}

{{/*
Fails if a rollout would stop a ready pod while another is down. With the policy Parallel,
Kubernetes replaces the pods from the last to the first, and ignores those that it has not reached.
*/}}
{{- define "zs3.requireSafeRollout" -}}
{{- $name := include "zs3.name" . }}
{{- $installed := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $isChanged := ne (dig "metadata" "annotations" "zs3/rollout" "" $installed) (include "zs3.rolloutChecksum" .) }}
{{- if and $isChanged (not .Values.allowDowntime) }}
{{- $down := "" }}
{{- range $ordinal := until (int (min .Values.nodes (include "zs3.installedNodes" .))) }}
{{- $pod := printf "%s-%d" $name $ordinal }}
{{- $isReady := false }}
{{- range lookup "v1" "Pod" $.Release.Namespace $pod | dig "status" "conditions" list }}
{{- if and (eq .type "Ready") (eq .status "True") }}{{ $isReady = true }}{{ end }}
{{- end }}
{{- if not $isReady }}{{ $down = $pod }}
{{- else if $down }}
{{- fail (printf "The pod %s is not ready, and this upgrade may restart %s, which would interrupt requests. Repair %s first, or add --set allowDowntime=true." $down $pod $down) }}
{{- end }}
{{- end }}
{{- end }}
{{- end -}}
