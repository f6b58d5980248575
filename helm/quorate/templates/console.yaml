{{- if include "quorate.consoleSecret" . }}
apiVersion: v1
kind: Service
metadata:
  name: {{ printf "%s-console" (include "quorate.name" .) | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "quorate.commonLabels" . | nindent 4 }}
    app.kubernetes.io/component: console
spec:
  {{- if .Values.ipv6 }}
  ipFamilyPolicy: PreferDualStack
  {{- end }}
  # A login is valid on one node.
  sessionAffinity: ClientIP
  selector: {{- include "quorate.selector" . | nindent 4 }}
  ports:
    - {name: https, port: 443, targetPort: console, appProtocol: https}
{{- end }}
