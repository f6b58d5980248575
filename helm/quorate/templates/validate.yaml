{{- /* The server checks the new files before anything else of an install or upgrade happens. What the
       pod mounts may not exist until then, so all of it is optional. */ -}}
{{- define "quorate.validatePod" -}}
{{- $name := include "quorate.name" . -}}
{{- $extra := include "quorate.extras" . | fromYaml -}}
{{- range concat $extra.volumes $extra.env -}}
{{- range concat (list . (default dict .valueFrom)) (dig "projected" "sources" list .) -}}
{{- range pick . "secret" "configMap" "secretKeyRef" "configMapKeyRef" -}}{{- $_ := set . "optional" true -}}{{- end -}}
{{- end -}}
{{- end -}}
{{- $sources := list (dict "configMap" (dict "name" (printf "%s-validate" $name))) -}}
{{- /* Of the users' Secret, only this key can keep the server from starting. */ -}}
{{- $hashes := list (dict "key" "password_file" "path" ".password_file") -}}
{{- $sources = append $sources (dict "secret" (dict "name" (include "quorate.usersSecret" .) "items" $hashes "optional" true)) -}}
{{- /* A parent chart creates its service account only after this hook. */ -}}
{{- $account := .Values.serviceAccountName -}}
{{- if and $account (include "quorate.seesCluster" .) -}}
{{- if not (lookup "v1" "ServiceAccount" .Release.Namespace $account) -}}{{- $account = "" -}}{{- end -}}
{{- end -}}
{{- $lines := list -}}
{{- range include "quorate.secretSources" . | fromYamlArray -}}
{{- $line := list .secret.name -}}
{{- range .secret.items -}}{{- $line = append $line .path -}}{{- end -}}
{{- $lines = append $lines (join " " $line) -}}
{{- $sources = append $sources (dict "secret" (set .secret "optional" true)) -}}
{{- end -}}
metadata: {{- include "quorate.jobMetadata" (dict "root" . "component" "validate" "alone" true) | nindent 2 }}
spec:
  {{- include "quorate.jobSpec" (dict "root" . "account" $account) | nindent 2 }}
  containers:
    - {{- include "quorate.jobContainer" (dict "root" . "script" "validate.sh") | nindent 6 }}
      env:
        - {name: QUORATE_NODE__NAME, value: {{ $name }}-0}
        - {name: QUORATE_CLUSTER__ADVERTISE, value: "{{ $name }}-0.{{ include "quorate.nodes" . }}.{{ .Release.Namespace }}.svc:7400"}
        - {name: SECRETS, value: {{ join "\n" $lines | quote }}}
        {{- if not (include "quorate.linksNamed" .) }}
        - {name: UNNAMED_LINKS_REFUSAL, value: {{ include "quorate.unnamedLinksRefusal" . | quote }}}
        {{- end }}
        {{- if ne (default "" .Values.updateStrategy) "OnDelete" }}
        - {name: ROLLING_LINKS_REFUSAL, value: {{ include "quorate.rollingLinksRefusal" . | quote }}}
        {{- end }}
        {{- with $extra.env }}{{ toYaml . | nindent 8 }}{{ end }}
      # The limits of a node, because the server checks that its buffers fit them.
      resources:
        requests: {cpu: 50m, memory: 64Mi}
        limits: {{ pick (default dict .Values.resources.limits) "cpu" "memory" | toJson }}
      volumeMounts:
        - {name: data, mountPath: /var/lib/quorate}
        - {name: tmp, mountPath: /tmp}
        - {name: run, mountPath: /run/quorate}
        - {name: config-copy, mountPath: /etc/quorate}
        - {name: config, mountPath: /etc/quorate-new, readOnly: true}
        - {name: release, mountPath: /etc/quorate-release, readOnly: true}
        - {name: users, mountPath: /etc/quorate-users}
        {{- with $extra.mounts }}{{ toYaml . | nindent 8 }}{{ end }}
  volumes:
    - {name: data, emptyDir: {}}
    - {name: tmp, emptyDir: {}}
    - {name: run, emptyDir: {medium: Memory}}
    - {name: config-copy, emptyDir: {medium: Memory}}
    - name: config
      projected: {defaultMode: 0440, sources: {{ toJson $sources }}}
    - name: release
      configMap: {name: {{ $name | quote }}, optional: true}
    - {name: users, emptyDir: {medium: Memory}}
    {{- with $extra.volumes }}{{ toYaml . | nindent 4 }}{{ end }}
{{- end -}}

{{- if dig "validate" true (default dict .Values.jobs) }}
{{- $files := include "quorate.files" . }}
{{- $pod := include "quorate.validatePod" . }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "quorate.name" . }}-validate
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.commonLabels" . | nindent 4 }}
  annotations:
    {{- include "quorate.hook" "pre-install,pre-upgrade" | nindent 4 }}
    helm.sh/hook-weight: "-3"
data: {{- $files | nindent 2 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "quorate.jobName" (list . "validate" (print $pod $files)) }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "quorate.commonLabels" . | nindent 4 }}
    app.kubernetes.io/component: validate
  annotations:
    {{- include "quorate.hook" "pre-install,pre-upgrade" | nindent 4 }}
    helm.sh/hook-weight: "-2"
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 900
  ttlSecondsAfterFinished: 3600
  template: {{- $pod | nindent 4 }}
{{- end }}
