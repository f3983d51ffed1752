{{- $config := dict }}
{{- with .Values.buckets }}{{ $_ := set $config "buckets" . }}{{ end }}
{{- with .Values.policies }}{{ $_ := set $config "policies" . }}{{ end }}
{{- $users := dict }}
{{- range $index, $name := keys .Values.users | sortAlpha }}
{{- $secret := dict "secretKeyVariable" (printf "USER_SECRET_%d" $index) }}
{{- $_ := set $users $name (merge $secret (get $.Values.users $name)) }}
{{- end }}
{{- with $users }}{{ $_ := set $config "users" . }}{{ end }}
{{- with .Values.ingress }}
{{- if .enabled }}
{{- $scheme := ternary "http" "https" (empty .tlsSecret) }}
{{- $_ := set $config "server-url" (printf "%s://%s" $scheme .host) }}
{{- with .consoleHost }}{{ $_ := set $config "console-url" (printf "%s://%s" $scheme .) }}{{ end }}
{{- end }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "zs3.name" . }}
  labels: {{- include "zs3.labels" . | nindent 4 }}
data:
  zs3.json: {{ mergeOverwrite (dict "console-port" 9001) $config .Values.settings | toJson | quote }}
