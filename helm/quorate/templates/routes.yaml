{{- /* A gateway hands the bytes on: TLS ends at the nodes, which see the clients' certificates. */ -}}
{{- range $name, $route := .Values.routes }}
{{- $listener := get $.Values.listeners $name }}
{{- if not $listener.enabled }}
{{- fail (printf "routes.%s: expected listeners.%s.enabled" $name $name) }}
{{- end }}
{{- if and $route.hostnames (has $name (list "mqtt" "ws")) }}
{{- fail (printf "routes.%s.hostnames: expected none, because only TLS tells a gateway the name" $name) }}
{{- end }}
{{- $kind := ternary "TCPRoute" "TLSRoute" (empty $route.hostnames) }}
{{- $stable := $.Capabilities.APIVersions.Has (print "gateway.networking.k8s.io/v1/" $kind) }}
---
apiVersion: gateway.networking.k8s.io/{{ ternary "v1" "v1alpha2" $stable }}
kind: {{ $kind }}
metadata:
  name: {{ include "quorate.name" $ }}-{{ $name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "quorate.commonLabels" $ | nindent 4 }}
spec:
  parentRefs: [{{ toJson $route.gateway }}]
  {{- with $route.hostnames }}
  hostnames: {{ toJson . }}
  {{- end }}
  rules:
    - backendRefs: [{name: {{ include "quorate.name" $ | quote }}, port: {{ $listener.port | int }}}]
{{- end }}
