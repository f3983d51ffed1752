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
