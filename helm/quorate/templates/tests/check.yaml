{{- $name := include "quorate.name" . -}}
{{- if .Values.listeners.mqtt.enabled }}
apiVersion: v1
kind: Pod
metadata:
  name: {{ $name }}-check
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "quorate.commonLabels" . | nindent 4 }}
    app.kubernetes.io/component: check
    {{ $name }}-client: "true"
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  {{- $environment := dict "PORT" (int .Values.listeners.mqtt.port) "QOS" (dig "mqtt" "max_qos" 2 .Values.config) "RETAIN" (dig "mqtt" "retain" true .Values.config) "SHARED" (dig "mqtt" "shared" true .Values.config) }}
  {{- include "quorate.helperPod" (dict "root" . "script" "check.sh" "environment" $environment) | nindent 2 }}
{{- end }}
