{{- $name := include "quorate.name" . -}}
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
    helm.sh/hook-output-log-policy: hook-failed
spec:
  {{- $environment := dict "PORT" (int .Values.listeners.mqtt.port) "QOS" (dig "mqtt" "max_qos" 2 .Values.config) "RETAIN" (dig "mqtt" "retain" true .Values.config) "SHARED" (dig "mqtt" "shared" true .Values.config) }}
  {{- /* Messages are sent only over the plain listener; without a user the script checks the cluster alone. */}}
  {{- if or (not .Values.listeners.mqtt.enabled) .Values.listeners.mqtt.proxyProtocol }}{{ $_ := set $environment "USERS_FOLDER" "/nonexistent" }}{{ end }}
  {{- include "quorate.helperPod" (dict "root" . "script" "check.sh" "environment" $environment) | nindent 2 }}
