{{- /* The CA with which each pod certifies its own links, since Helm cannot put a node's URI into a
       certificate. Made once and kept, like admin-secret.yaml. */ -}}
{{- if and (include "quorate.linkCaSecret" .) (include "quorate.seesCluster" .) }}
{{- $secret := include "quorate.linkCaSecret" . -}}
{{- $data := dig "data" dict (lookup "v1" "Secret" .Release.Namespace $secret) -}}
{{- if not (and (get $data "ca.crt") (get $data "ca.key")) -}}
{{- $authority := genCA (printf "%s links" (include "quorate.name" .)) 3650 -}}
{{- $data = dict "ca.crt" (b64enc $authority.Cert) "ca.key" (b64enc $authority.Key) -}}
{{- end -}}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $secret | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.commonLabels" . | nindent 4 }}
type: Opaque
data:
  ca.crt: {{ get $data "ca.crt" }}
  ca.key: {{ get $data "ca.key" }}
{{- end }}
