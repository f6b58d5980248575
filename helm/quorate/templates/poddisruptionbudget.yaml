{{- $replicas := .Values.replicas | int -}}
{{- $bearable := div (sub $replicas 1) 2 | int -}}
{{- $wanted := .Values.podDisruptionBudget.maxUnavailable | int -}}
{{- /* A single node has no others that could serve meanwhile: a budget would only block drains. */ -}}
{{- if and .Values.podDisruptionBudget.enabled (gt $replicas 1) }}
{{- if gt $wanted $bearable }}
{{- fail (printf "podDisruptionBudget.maxUnavailable: must be at most %d with %d nodes, so that a majority stays up; got %d" $bearable $replicas $wanted) }}
{{- end }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "quorate.name" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.commonLabels" . | nindent 4 }}
spec:
  maxUnavailable: {{ $wanted }}
  {{- if semverCompare ">=1.27.0-0" .Capabilities.KubeVersion.Version }}
  unhealthyPodEvictionPolicy: AlwaysAllow
  {{- end }}
  selector:
    matchLabels: {{- include "quorate.selector" . | nindent 6 }}
{{- end }}
