{{- /* One for all pods, and perhaps one for each. */ -}}
{{- $suffixes := list "" -}}
{{- range until (ternary (int .Values.replicas) 0 .Values.service.perPod) -}}
{{- $suffixes = append $suffixes (printf "-%d" .) -}}
{{- end -}}
{{- range $suffix := $suffixes }}
{{- with $ }}
apiVersion: v1
kind: Service
metadata:
  name: {{ print (include "quorate.name" .) $suffix | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.commonLabels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  {{- if .Values.ipv6 }}
  ipFamilyPolicy: PreferDualStack
  {{- end }}
  {{- if ne .Values.service.type "ClusterIP" }}
  externalTrafficPolicy: {{ default "Cluster" .Values.service.externalTrafficPolicy }}
  {{- end }}
  {{- if eq .Values.service.type "LoadBalancer" }}
  {{- with .Values.service.loadBalancerClass }}
  loadBalancerClass: {{ . | quote }}
  {{- end }}
  {{- with .Values.service.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- end }}
  {{- if and .Values.service.preferClose (semverCompare ">=1.31.0-0" .Capabilities.KubeVersion.Version) }}
  trafficDistribution: PreferClose
  {{- end }}
  selector: {{- include "quorate.selector" . | nindent 4 }}
    {{- if $suffix }}
    statefulset.kubernetes.io/pod-name: {{ print (include "quorate.name" .) $suffix | quote }}
    {{- end }}
  ports:
    {{- range $name, $listener := .Values.listeners }}
    {{- if $listener.enabled }}
    - {name: {{ $name }}, port: {{ $listener.port | int }}, targetPort: {{ $name }}}
    {{- end }}
    {{- end }}
---
{{- end }}
{{- end }}
# Names for single nodes, and what Prometheus looks for. Nodes find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "quorate.nodes" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "quorate.commonLabels" . | nindent 4 }}
    app.kubernetes.io/component: nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "quorate.selector" . | nindent 4 }}
  ports:
    - {name: links, port: 7400, targetPort: links}
    - {name: admin, port: 7401, targetPort: admin}
    - {name: metrics, port: 9641, targetPort: metrics}
---
# Has addresses while a pod is ready and not being deleted: stop.sh asks for them.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "quorate.name" . }}-ready
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "quorate.commonLabels" . | nindent 4 }}
    app.kubernetes.io/component: ready
spec:
  clusterIP: None
  selector: {{- include "quorate.selector" . | nindent 4 }}
  ports:
    - {name: links, port: 7400, targetPort: links}
