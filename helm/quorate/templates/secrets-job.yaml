{{- /* A rendering without a cluster cannot know whether the Secrets exist, and would replace them at
       each sync. There a Job creates them. It is no Helm hook, so that --no-hooks keeps it. */ -}}
{{- define "quorate.secretsPod" -}}
metadata: {{- include "quorate.jobMetadata" (dict "root" . "component" "secrets" "alone" true) | nindent 2 }}
spec:
  {{- include "quorate.jobSpec" (dict "root" . "account" (printf "%s-secrets" (include "quorate.name" .))) | nindent 2 }}
  containers:
    - {{- include "quorate.jobContainer" (dict "root" . "script" "secrets.sh") | nindent 6 }}
      env:
        - name: NAMESPACE
          valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
        - {name: ADMIN_SECRET, value: {{ include "quorate.generatedAdminSecret" . | quote }}}
        - {name: LINK_CA_SECRET, value: {{ include "quorate.linkCaSecret" . | quote }}}
        - {name: USERS_SECRET, value: {{ ternary (include "quorate.usersSecret" .) "" (empty .Values.auth.usersSecret) | quote }}}
      resources:
        requests: {cpu: 50m, memory: 64Mi}
        limits: {cpu: 500m, memory: 128Mi}
      volumeMounts:
        - {name: tmp, mountPath: /tmp}
        - {name: creator, mountPath: /var/run/secrets/creator, readOnly: true}
  volumes:
    - {name: tmp, emptyDir: {medium: Memory}}
    {{- include "quorate.tokenVolume" "creator" | nindent 4 }}
{{- end -}}

{{- if and (or (include "quorate.generatedAdminSecret" .) (include "quorate.linkCaSecret" .) (not .Values.auth.usersSecret)) (not (include "quorate.seesCluster" .)) }}
{{- $name := printf "%s-secrets" (include "quorate.name" .) }}
{{- $metadata := dict "name" $name "namespace" .Release.Namespace "labels" (include "quorate.commonLabels" . | fromYaml) | toYaml }}
{{- $pod := include "quorate.secretsPod" . }}
apiVersion: v1
kind: ServiceAccount
metadata: {{- $metadata | nindent 2 }}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- $metadata | nindent 2 }}
rules:
  - {apiGroups: [""], resources: [secrets], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- $metadata | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace | quote }}}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "quorate.jobName" (list . "secrets" $pod) }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "quorate.commonLabels" . | nindent 4 }}
    app.kubernetes.io/component: secrets
  annotations:
    # Not PreSync: it has to follow the pruning of a Secret that an earlier chart rendered.
    argocd.argoproj.io/hook: Sync,PostSync
    argocd.argoproj.io/hook-delete-policy: BeforeHookCreation
spec:
  backoffLimit: 4
  ttlSecondsAfterFinished: 3600
  template: {{- $pod | nindent 4 }}
{{- end }}
