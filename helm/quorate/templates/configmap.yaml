{{- include "quorate.checkOwnOptions" . -}}
{{- include "quorate.checkVersion" . -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "quorate.name" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.commonLabels" . | nindent 4 }}
data: {{- include "quorate.files" . | nindent 2 }}
