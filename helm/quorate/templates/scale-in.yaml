{{- /* The job that takes surplus nodes out of the cluster. An upgrade runs it only when it lowers the
       number of pods. A rollback runs the hooks of the revision that it returns to, so every revision
       carries one. */ -}}
{{- $name := include "quorate.name" . -}}
{{- $wanted := int .Values.replicas -}}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- $before := dig "spec" "replicas" 0 $running | int -}}
{{- $hooks := dict -}}
{{- if ne .Values.scaleIn.job "never" -}}
{{- $_ := set $hooks "revert" "pre-rollback" -}}
{{- $lowered := and .Release.IsUpgrade (gt $before $wanted) -}}
{{- if or $lowered (eq .Values.scaleIn.job "always") -}}{{- $_ := set $hooks "scale-in" "pre-upgrade" -}}{{- end -}}
{{- /* Helm shows this message; of a failed job it may show only that it failed. */ -}}
{{- $factor := include "quorate.replicationFactor" . | int -}}
{{- $now := include "quorate.copies" (min $factor $before) | int -}}
{{- $then := include "quorate.copies" (min $factor $wanted) | int -}}
{{- if and $lowered (lt $then $now) (not .Values.scaleIn.force) -}}
{{- fail (printf "replicas: going from %d to %d nodes leaves %d of the %d replicas of each shard. Nothing was changed. Set scaleIn.force=true to accept fewer replicas" $before $wanted $then $now) -}}
{{- end -}}
{{- end -}}
{{- range $suffix, $hook := $hooks }}
{{- $upgrade := eq $hook "pre-upgrade" }}
{{- with $ }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-{{ $suffix }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.commonLabels" . | nindent 4 }}
  annotations:
    helm.sh/hook: {{ $hook }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
  {{- /* Helm does not uninstall hooks. A failed job goes with the StatefulSet, or after an hour. */}}
  {{- if and $upgrade $running }}
  ownerReferences:
    - {apiVersion: apps/v1, kind: StatefulSet, name: {{ $name | quote }}, uid: {{ $running.metadata.uid | quote }}}
  {{- end }}
spec:
  backoffLimit: 0
  activeDeadlineSeconds: {{ .Values.scaleIn.timeoutSeconds | int }}
  ttlSecondsAfterFinished: 3600
  template:
    metadata:
      labels:
        {{- include "quorate.commonLabels" . | nindent 8 }}
        app.kubernetes.io/component: scale-in
    spec:
      {{- $environment := dict "FORCE" .Values.scaleIn.force "TIMEOUT_SECONDS" (int .Values.scaleIn.timeoutSeconds) "PODS" (ternary $before 0 $upgrade) }}
      {{- include "quorate.helperPod" (dict "root" . "script" "scale-in.sh" "environment" $environment "early" true) | nindent 6 }}
{{- end }}
{{- end }}
