{{/* The secret with the user's or cert-manager's certificate of links; empty: there is none. */}}
{{- define "quorate.linksSecret" -}}
{{- if .Values.cluster.tls.secretName -}}{{ .Values.cluster.tls.secretName }}
{{- else if .Values.cluster.tls.certManager.issuer -}}{{ include "quorate.name" . }}-links
{{- end -}}
{{- end -}}

{{/* How links are secured: plaintext, generated (by the chart's CA) or given (by that secret). */}}
{{- define "quorate.linkMode" -}}
{{- $plain := eq (default "" .Values.cluster.linkSecurity) "plaintext" -}}
{{- if and $plain (include "quorate.linksSecret" .) -}}
{{- fail "cluster.linkSecurity: plaintext contradicts the certificate in cluster.tls; set cluster.linkSecurity=tls, or remove the certificate" -}}
{{- end -}}
{{- if $plain -}}plaintext{{- else if include "quorate.linksSecret" . -}}given{{- else -}}generated{{- end -}}
{{- end -}}

{{/* The same of the text of a quorate.yaml. validate.sh reads it likewise. */}}
{{- define "quorate.linkModeOf" -}}
{{- if contains "/run/quorate/links/" . -}}generated{{- else if contains "/etc/quorate/links/" . -}}given{{- else -}}plaintext{{- end -}}
{{- end -}}

{{/* Empty if no value says how links are secured. Charts up to 0.6.0 took that for plaintext. */}}
{{- define "quorate.linksNamed" -}}
{{- if or .Values.cluster.linkSecurity (include "quorate.linksSecret" .) -}}true{{- end -}}
{{- end -}}

{{/* The secret with the chart's CA of links; empty: it has none. */}}
{{- define "quorate.linkCaSecret" -}}
{{- if eq (include "quorate.linkMode" .) "generated" -}}{{ include "quorate.name" . }}-link-ca{{- end -}}
{{- end -}}

{{- define "quorate.unnamedLinksRefusal" -}}
this release has unauthenticated links between its nodes, and this chart authenticates them by default. Nothing was changed. Set cluster.linkSecurity=plaintext to keep them for now. To turn TLS on, see docs/kubernetes-operations.md, Changing how links are secured
{{- end -}}

{{- define "quorate.rollingLinksRefusal" -}}
the certificates of links cannot be turned on, off or replaced pod by pod, because the restarted node could not reach the others. Nothing was changed. Repeat the upgrade with updateStrategy=OnDelete, delete all pods at once, then set updateStrategy=RollingUpdate
{{- end -}}

{{/* Refuses an upgrade that changes how links are secured by default, or by a rolling update, which
     would wait for its first pod forever. Where no lookup works, validate.sh does this. */}}
{{- define "quorate.checkLinks" -}}
{{- $named := include "quorate.linksNamed" . -}}
{{- if not (or $named (include "quorate.seesCluster" .) (dig "validate" true (default dict .Values.jobs))) -}}
{{- fail "cluster.linkSecurity: must be set while jobs.validate is off and the chart cannot see the cluster, because nothing else can tell how an existing release secures its links. Set it to tls for a new release, or to plaintext for one that has no link certificates" -}}
{{- end -}}
{{- $data := dig "data" dict (lookup "v1" "ConfigMap" .Release.Namespace (include "quorate.name" .)) -}}
{{- with get $data "quorate.yaml" -}}
{{- $before := include "quorate.linkModeOf" . -}}
{{- if and (eq $before "plaintext") (not $named) -}}{{- fail (include "quorate.unnamedLinksRefusal" $) -}}{{- end -}}
{{- $changed := ne $before (include "quorate.linkMode" $) -}}
{{- with include "quorate.linkCaSecret" $ -}}
{{- $changed = or $changed (empty (lookup "v1" "Secret" $.Release.Namespace .)) -}}
{{- end -}}
{{- $several := gt (max (get $data "replicas" | int) (int $.Values.replicas)) 1 -}}
{{- if and $changed $several (ne (default "" $.Values.updateStrategy) "OnDelete") -}}
{{- fail (include "quorate.rollingLinksRefusal" $) -}}
{{- end -}}
{{- end -}}
{{- end -}}
