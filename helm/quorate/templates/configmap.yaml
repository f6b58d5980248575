apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "quorate.name" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.commonLabels" . | nindent 4 }}
data:
  {{- if .Values.backup.awaitRestore }}
  {{- if gt (int .Values.replicas) 3 }}
  {{- fail "backup.awaitRestore: replicas must be at most 3 during a restore, or the other pods could form an empty cluster; scale out afterwards" }}
  {{- end }}
  await-restore: ""
  {{- end }}
  replicas: {{ .Values.replicas | int | toString | quote }}
  seeds: |
    {{- range include "quorate.founders" . | int | until }}
    {{- if include "quorate.seedServices" $ }}
    {{ include "quorate.name" $ }}-seed-{{ . }}.{{ $.Release.Namespace }}.svc:7400
    {{- else }}
    {{ include "quorate.name" $ }}-{{ . }}.{{ include "quorate.nodes" $ }}.{{ $.Release.Namespace }}.svc:7400
    {{- end }}
    {{- end }}
  quorate.yaml: | {{- include "quorate.config" . | nindent 4 }}
  {{- with .Values.auth.acl }}
  acl: | {{- . | nindent 4 }}
  {{- end }}
  start.sh: | {{- .Files.Get "files/start.sh" | nindent 4 }}
  stop.sh: | {{- .Files.Get "files/stop.sh" | nindent 4 }}
