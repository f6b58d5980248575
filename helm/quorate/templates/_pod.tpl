{{/* What the pods of this chart have in common: who runs them, and how they ask the nodes. */}}
{{- define "quorate.podSecurity" -}}
automountServiceAccountToken: false
enableServiceLinks: false
{{- with .Values.serviceAccountName }}
serviceAccountName: {{ . | quote }}
{{- end }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ . | quote }}
  {{- end }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
securityContext:
  runAsNonRoot: true
  {{- if not .Values.openshift }}
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  {{- end }}
  seccompProfile: {type: RuntimeDefault}
{{- end -}}

{{- define "quorate.containerSecurity" -}}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end -}}

{{/* Makes `quoratectl` work without options. */}}
{{- define "quorate.ctlEnvironment" -}}
- {name: QUORATECTL_TLS_CERT, value: /etc/quorate/admin/tls.crt}
- {name: QUORATECTL_TLS_KEY, value: /etc/quorate/admin/tls.key}
- {name: QUORATECTL_TLS_CA, value: /etc/quorate/admin/ca.crt}
- {name: QUORATECTL_SERVER_NAME, value: quorate-admin}
- {name: NODES, value: {{ printf "%s.%s.svc" (include "quorate.nodes" .) .Release.Namespace | quote }}}
{{- end -}}

{{/* A pod beside the nodes that runs one of the chart's scripts once: (dict "root" $ "script" "x.sh"
     "environment" (dict ...)), and "claim": a volume at /backups. With "early" it may start before the
     release's objects exist, and sees the release's ConfigMap instead of its users. */}}
{{- define "quorate.helperPod" -}}
{{- $root := .root -}}
restartPolicy: Never
{{ include "quorate.podSecurity" $root }}
containers:
  - name: {{ trimSuffix ".sh" .script }}
    image: {{ include "quorate.image" $root }}
    imagePullPolicy: {{ $root.Values.image.pullPolicy }}
    {{- include "quorate.containerSecurity" $root | nindent 4 }}
    terminationMessagePolicy: FallbackToLogsOnError
    command: [/bin/bash, -c]
    args:
      {{- $first := ternary "" ($root.Files.Get "files/await-names.sh") (not (empty .early)) }}
      - | {{- print $first ($root.Files.Get (printf "files/%s" .script)) | nindent 8 }}
    env:
      {{- include "quorate.ctlEnvironment" $root | nindent 6 }}
      - {name: NAME, value: {{ include "quorate.name" $root | quote }}}
      - {name: REPLICAS, value: {{ $root.Values.replicas | int | toString | quote }}}
      {{- range $name, $value := .environment }}
      - {name: {{ $name }}, value: {{ $value | toString | quote }}}
      {{- end }}
    resources:
      requests: {cpu: 50m, memory: 64Mi}
      limits: {memory: 128Mi}
    volumeMounts:
      - {name: admin, mountPath: /etc/quorate/admin, readOnly: true}
      {{- if .early }}
      - {name: release, mountPath: /etc/quorate-release, readOnly: true}
      {{- else }}
      - {name: users, mountPath: /etc/quorate-users, readOnly: true}
      {{- end }}
      {{- if .claim }}
      - {name: backups, mountPath: /backups}
      {{- end }}
volumes:
  {{- with .claim }}
  - name: backups
    persistentVolumeClaim: {claimName: {{ . | quote }}}
  {{- end }}
  {{- if .early }}
  - name: release
    configMap: {name: {{ include "quorate.name" $root | quote }}, optional: true}
  {{- else }}
  - name: users
    secret: {secretName: {{ include "quorate.usersSecret" $root | quote }}, defaultMode: 0440}
  {{- end }}
  - name: admin
    secret: {secretName: {{ include "quorate.adminSecret" $root | quote }}, defaultMode: 0440, optional: {{ not (empty .early) }}}
{{- end -}}
