{{/* Names and labels. A name is a DNS label that starts with a letter and leaves room for suffixes;
     whatever had to be changed for that gets a hash, so that two releases never share a name. */}}
{{- define "quorate.chartName" -}}
{{- default (lower .Chart.Name | replace "_" "-") .Values.nameOverride -}}
{{- end -}}

{{- define "quorate.name" -}}
{{- $chart := include "quorate.chartName" . -}}
{{- $wanted := .Values.fullnameOverride -}}
{{- if not $wanted -}}
{{- $wanted = ternary .Release.Name (printf "%s-%s" .Release.Name $chart) (contains $chart .Release.Name) -}}
{{- end -}}
{{- $name := $wanted | replace "." "-" -}}
{{- if regexMatch "^[0-9]" $name -}}{{- $name = printf "q-%s" $name -}}{{- end -}}
{{- if or (ne $name $wanted) (gt (len $name) 45) -}}
{{- $name = printf "%s-%s" (trunc 36 $name | trimSuffix "-") (sha256sum $wanted | trunc 8) -}}
{{- end -}}
{{- $name -}}
{{- end -}}

{{/* The service that gives each pod its name. */}}
{{- define "quorate.nodes" -}}
{{ include "quorate.name" . }}-nodes
{{- end -}}

{{/* How many pods found the cluster; the others join it. */}}
{{- define "quorate.founders" -}}
{{- min 3 (int .Values.replicas) -}}
{{- end -}}

{{/* Not empty unless turned off. With --reuse-values, a release of an earlier chart has no such value. */}}
{{- define "quorate.seedServices" -}}
{{- if dig "seedServices" true .Values.cluster -}}true{{- end -}}
{{- end -}}

{{- define "quorate.selector" -}}
app.kubernetes.io/name: {{ include "quorate.chartName" . | quote }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/component: broker
{{- end -}}

{{- define "quorate.commonLabels" -}}
app.kubernetes.io/name: {{ include "quorate.chartName" . | quote }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service | quote }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" | quote }}
{{- end -}}

{{- define "quorate.image" -}}
{{- if .Values.image.digest -}}
{{- printf "%s@%s" .Values.image.repository .Values.image.digest | quote -}}
{{- else -}}
{{- printf "%s:%s" .Values.image.repository (default .Chart.AppVersion .Values.image.tag) | quote -}}
{{- end -}}
{{- end -}}

{{/* Empty under `helm template` and Argo CD, where every lookup is empty. A list is not empty even
     if it has no items, as in a namespace that is yet to be created; Helm itself lists Secrets. */}}
{{- define "quorate.seesCluster" -}}
{{- if lookup "v1" "ConfigMap" .Release.Namespace "kube-root-ca.crt" -}}true
{{- else if lookup "v1" "Secret" .Release.Namespace "" -}}true
{{- end -}}
{{- end -}}

{{/* A Job cannot be changed, and kubectl apply does not replace it as Helm does. There its name
     changes with its contents. Takes (list $ SUFFIX CONTENTS). */}}
{{- define "quorate.jobName" -}}
{{ include "quorate.name" (first .) }}-{{ index . 1 }}
{{- if not (include "quorate.seesCluster" (first .)) }}-{{ last . | sha256sum | trunc 8 }}{{ end -}}
{{- end -}}

{{/* Empty if the certificate of the admin API comes from the user or from cert-manager. */}}
{{- define "quorate.generatedAdminSecret" -}}
{{- if not (or .Values.admin.secretName (dig "certManager" "issuer" "" .Values.admin)) -}}{{ include "quorate.name" . }}-admin{{- end -}}
{{- end -}}

{{- define "quorate.adminSecret" -}}
{{- coalesce .Values.admin.secretName (include "quorate.generatedAdminSecret" .) (printf "%s-admin-tls" (include "quorate.name" .)) -}}
{{- end -}}

{{- define "quorate.usersSecret" -}}
{{- default (printf "%s-users" (include "quorate.name" .)) .Values.auth.usersSecret -}}
{{- end -}}

{{/* Not empty if the users' secret was made as a part of this release's manifest: see users-secret.yaml. */}}
{{- define "quorate.usersInManifest" -}}
{{- $notes := dig "metadata" "annotations" dict (lookup "v1" "Secret" .Release.Namespace (include "quorate.usersSecret" .)) -}}
{{- if and (eq (get $notes "meta.helm.sh/release-name") .Release.Name) (not (hasKey $notes "helm.sh/hook")) -}}true{{- end -}}
{{- end -}}

{{- define "quorate.usersStayInManifest" -}}
{{- if and .Release.IsUpgrade (semverCompare "<4.2.0-0" .Capabilities.HelmVersion.Version) -}}
{{- include "quorate.usersInManifest" . -}}
{{- end -}}
{{- end -}}

{{/* The secret with the certificate of listeners; empty: there is none. */}}
{{- define "quorate.tlsSecret" -}}
{{- if .Values.tls.secretName -}}{{ .Values.tls.secretName }}
{{- else if .Values.tls.certManager.issuer -}}{{ include "quorate.name" . }}-tls
{{- end -}}
{{- end -}}

{{/* Empty unless the console serves HTTPS. With --reuse-values, an earlier release lacks the values. */}}
{{- define "quorate.consoleSecret" -}}
{{- with .Values.console -}}{{- if .enabled -}}{{- default "" .tlsSecret -}}{{- end -}}{{- end -}}
{{- end -}}
