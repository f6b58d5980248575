{{- $name := include "quorate.name" . -}}
{{- if eq (int .Values.replicas) 2 -}}
{{- fail "replicas: must be 1, or at least 3; two nodes tolerate no more failures than one" -}}
{{- end -}}
{{- $pod := include "quorate.nodePod" . -}}
{{- /* With --reuse-values, a release of an earlier chart has no such value. */ -}}
{{- $strategy := default "RollingUpdate" .Values.updateStrategy -}}
{{- include "quorate.checkLinks" . -}}
{{- if and .Release.IsUpgrade (eq $strategy "RollingUpdate") -}}
{{- include "quorate.checkRunningVersion" . -}}
{{- include "quorate.checkRollout" (dict "root" . "checksum" (sha256sum $pod)) -}}
{{- end -}}
{{- $served := semverCompare ">=1.27.0-0" .Capabilities.KubeVersion.Version -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.commonLabels" . | nindent 4 }}
  annotations:
    checksum/pod-template: {{ sha256sum $pod | quote }}
spec:
  replicas: {{ .Values.replicas | int }}
  serviceName: {{ include "quorate.nodes" . | quote }}
  # All at once, also after a power cut: no node is ready before a majority runs.
  podManagementPolicy: Parallel
  updateStrategy: {type: {{ $strategy }}}
  minReadySeconds: 5
  {{- if and .Values.persistence.enabled $served }}
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: {{ .Values.persistence.whenDeleted }}
    whenScaled: {{ .Values.persistence.whenScaled }}
  {{- end }}
  selector:
    matchLabels: {{- include "quorate.selector" . | nindent 6 }}
  template: {{- $pod | nindent 4 }}
  {{- if .Values.persistence.enabled }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        labels: {{- include "quorate.selector" . | nindent 10 }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources: {requests: {storage: {{ .Values.persistence.size }}}}
  {{- end }}
