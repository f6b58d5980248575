{{- if .Values.networkPolicy.enabled }}
{{- $name := include "quorate.name" . -}}
{{- $client := list (dict "podSelector" (dict "matchLabels" (dict (printf "%s-client" $name) "true"))) -}}
{{- $prometheus := list (dict "namespaceSelector" dict "podSelector" (dict "matchLabels" (dict "app.kubernetes.io/name" "prometheus"))) -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.commonLabels" . | nindent 4 }}
spec:
  podSelector: {matchLabels: {{ include "quorate.selector" . | fromYaml | toJson }}}
  policyTypes: [Ingress]
  ingress:
    # MQTT
    - from: {{- concat $client .Values.networkPolicy.clients | toYaml | nindent 8 }}
      ports:
        {{- range $listener, $each := include "quorate.enabledListeners" . | fromJson }}
        - {protocol: {{ $each.protocol }}, port: {{ $listener }}}
        {{- end }}
    # Links: with cluster.linkSecurity=plaintext, whoever reaches them is a node.
    - from:
        - podSelector: {matchLabels: {{ include "quorate.selector" . | fromYaml | toJson }}}
      ports: [{protocol: TCP, port: links}]
    # Administration: this release's own pods.
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: {{ include "quorate.chartName" . | quote }}
              app.kubernetes.io/instance: {{ .Release.Name | quote }}
        {{- with .Values.networkPolicy.admin }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      ports: [{protocol: TCP, port: admin}]
    - from: {{- default $prometheus .Values.networkPolicy.metrics | toYaml | nindent 8 }}
      ports: [{protocol: TCP, port: metrics}]
    {{- if and (include "quorate.consoleSecret" .) .Values.networkPolicy.console }}
    - from: {{- toYaml .Values.networkPolicy.console | nindent 8 }}
      ports: [{protocol: TCP, port: console}]
    {{- end }}
    {{- with .Values.networkPolicy.meshPorts }}
    {{- $policy := $.Values.networkPolicy }}
    {{- $release := dict "app.kubernetes.io/name" (include "quorate.chartName" $) "app.kubernetes.io/instance" $.Release.Name }}
    {{- $peers := concat (list (dict "podSelector" (dict "matchLabels" $release))) $client $policy.clients (default list $policy.admin) (default $prometheus $policy.metrics) }}
    {{- if include "quorate.consoleSecret" $ }}{{ $peers = concat $peers (default list $policy.console) }}{{ end }}
    # A mesh tunnels all ports through its own, so these admit the peers of every rule above.
    - from: {{- uniq $peers | toYaml | nindent 8 }}
      ports:
        {{- range . }}
        - {protocol: TCP, port: {{ int . }}}
        {{- end }}
    {{- end }}
{{- end }}
