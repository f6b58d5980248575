{{/* A duration of the server's (30s, 5m) in seconds. */}}
{{- define "quorate.seconds" -}}
{{- $number := regexFind "^[0-9]+" . | int -}}
{{- $factor := get (dict "ms" 0 "s" 1 "m" 60 "h" 3600 "" 0) (regexFind "[a-z]*$" .) | int -}}
{{- mul $number $factor -}}
{{- end -}}

{{/* Whole processors that the container has to itself, at least 2: a loop and a worker for each. */}}
{{- define "quorate.threads" -}}
{{- $given := dict -}}
{{- range $kind := list "requests" "limits" -}}
{{- with get $.Values.resources $kind -}}{{- if hasKey . "cpu" -}}{{- $_ := set $given "cpu" (toString .cpu) -}}{{- end -}}{{- end -}}
{{- end -}}
{{- $cpu := default "2" $given.cpu -}}
{{- $whole := ternary (divf (trimSuffix "m" $cpu) 1000) (float64 $cpu) (hasSuffix "m" $cpu) | ceil | int -}}
{{- min 64 (max 2 $whole) -}}
{{- end -}}

{{/* MiB that the container may use. */}}
{{- define "quorate.memory" -}}
{{- $memory := dig "limits" "memory" "2Gi" .Values.resources | toString -}}
{{- $factors := dict "Ki" 0.00098 "Mi" 1.0 "Gi" 1024.0 "Ti" 1048576.0 "Pi" 1073741824.0 "k" 0.00095 "M" 0.95 "G" 953.0 "T" 953674.0 "P" 953674316.0 "" 0.00000095 -}}
{{- mulf (regexFind "^[0-9.]+" $memory | float64) (get $factors (regexFind "[A-Za-z]*$" $memory)) | int -}}
{{- end -}}

{{- define "quorate.replicationFactor" -}}
{{- dig "cluster" "replication_factor" 3 .Values.config | int -}}
{{- end -}}

{{/* Copies of a shard where so many are allowed: the largest odd number that is not more. */}}
{{- define "quorate.copies" -}}
{{- sub . (mod (add1 .) 2) -}}
{{- end -}}

{{/* The values of the enabled listeners by name, each with its `protocol` and `servicePort`. With
     --reuse-values, a release of an earlier chart lacks the defaults of the UDP listeners. */}}
{{- define "quorate.enabledListeners" -}}
{{- $udpPorts := dict "mqttsn" 1884 "mqttsns" 8884 "quic" 14567 -}}
{{- $out := dict -}}
{{- range $name, $listener := .Values.listeners -}}
{{- if $listener.enabled -}}
{{- $defaults := dict "protocol" "TCP" -}}
{{- with get $udpPorts $name -}}{{- $defaults = dict "protocol" "UDP" "port" . "maxConnections" 100000 -}}{{- end -}}
{{- $each := mergeOverwrite $defaults $listener -}}
{{- $_ := set $out $name (set $each "servicePort" (default $each.port $each.servicePort)) -}}
{{- end -}}
{{- end -}}
{{- toJson $out -}}
{{- end -}}

{{/* The Secret with the pre-shared keys of MQTT-SN; empty: there is none. */}}
{{- define "quorate.pskSecret" -}}
{{- if dig "mqttsns" "enabled" false .Values.listeners -}}{{- dig "mqttsns" "pskSecret" "" .Values.listeners -}}{{- end -}}
{{- end -}}

{{- define "quorate.listeners" -}}
{{- $schemes := dict "mqtt" "tcp" "mqtts" "tls" "ws" "ws" "wss" "wss" "http" "http" "https" "https" "grpc" "grpc" "grpcs" "grpcs" "mqttsn" "mqttsn" "mqttsns" "mqttsns" "quic" "quic" -}}
{{- $any := ternary "*" "0.0.0.0" .Values.ipv6 -}}
{{- $out := list -}}
{{- $taken := list 7400 7401 9641 9642 -}}
{{- $enabled := include "quorate.enabledListeners" . | fromJson -}}
{{- range $name, $listener := $enabled -}}
{{- if and (eq (int $listener.port) 9643) (dig "enabled" false (default dict $.Values.console)) -}}
{{- fail (printf "listeners.%s.port: 9643 is already used by the console" $name) -}}
{{- end -}}
{{- if has (int $listener.port) $taken -}}
{{- fail (printf "listeners.%s.port: %d is already used by another listener, or by the link, admin or metrics port" $name (int $listener.port)) -}}
{{- end -}}
{{- $taken = append $taken (int $listener.port) -}}
{{- $url := printf "%s://%s:%d%s" (get $schemes $name) $any (int $listener.port) (default "" $listener.path) -}}
{{- $each := dict "url" $url "max_connections" (int $listener.maxConnections) -}}
{{- if eq $listener.protocol "TCP" -}}{{- $_ := set $each "proxy_protocol" $listener.proxyProtocol -}}{{- end -}}
{{- with $listener.allowFrom -}}{{- $_ := set $each "allow_from" . -}}{{- end -}}
{{- with $listener.options -}}{{- $_ := set $each "mqttsn" . -}}{{- end -}}
{{- with pick $listener "retry" "migration" -}}{{- $_ := set $each "quic" . -}}{{- end -}}
{{- if $listener.allowAnonymous -}}{{- $_ := set $each "auth" (dict "allow_anonymous" true) -}}{{- end -}}
{{- with $listener.origins -}}{{- $_ := set $each "origins" . -}}{{- end -}}
{{- if $listener.pskSecret -}}{{- $_ := set $each "tls" (dict "psk_file" "/etc/quorate/psk/keys") -}}{{- end -}}
{{- $own := default dict $listener.config -}}
{{- if hasKey $own "url" -}}
{{- fail (printf "listeners.%s.config.url: the chart sets this option; use listeners.%s.port" $name $name) -}}
{{- end -}}
{{- if has $name (list "mqtts" "wss" "https" "grpcs" "mqttsns" "quic") -}}
{{- $tls := default dict $each.tls -}}
{{- if include "quorate.tlsSecret" $ -}}
{{- $tls = merge $tls (omit (include "quorate.certificate" "tls" | fromJson) "ca") -}}
{{- else if not (or $tls $own.tls) -}}
{{- fail (printf "listeners.%s: this listener needs a TLS certificate; set tls.secretName or tls.certManager.issuer%s" $name (ternary ", or listeners.mqttsns.pskSecret" "" (eq $name "mqttsns"))) -}}
{{- end -}}
{{- if and (or $tls.cert (dig "tls" "cert" "" $own)) (or $.Values.tls.caSecret (ne $.Values.tls.clientCertificates "none")) -}}
{{- $_ := set $tls "ca" "/etc/quorate/tls/ca.crt" -}}
{{- $_ := set $tls "verify_client" $.Values.tls.clientCertificates -}}
{{- if $.Values.tls.crlSecret -}}{{- $_ := set $tls "crl" "/etc/quorate/tls/ca.crl" -}}{{- end -}}
{{- end -}}
{{- $_ := set $each "tls" $tls -}}
{{- end -}}
{{- $out = append $out (mergeOverwrite $each $own) -}}
{{- end -}}
{{- if not $out -}}{{- fail "listeners: enable at least one listener" -}}{{- end -}}
{{- toJson $out -}}
{{- end -}}

{{- define "quorate.certificate" -}}
{{- dict "cert" (printf "/etc/quorate/%s/tls.crt" .) "key" (printf "/etc/quorate/%s/tls.key" .) "ca" (printf "/etc/quorate/%s/ca.crt" .) | toJson -}}
{{- end -}}

{{/* auth.jwt of quorate.yaml; empty without keys. With --reuse-values, a release of an earlier
     chart lacks the values that are not given. */}}
{{- define "quorate.jwt" -}}
{{- $given := default dict .Values.auth.jwt -}}
{{- $jwt := dict -}}
{{- if $given.keys -}}
{{- range $name, $value := omit $given "caSecret" -}}{{- $_ := set $jwt (snakecase $name) $value -}}{{- end -}}
{{- if $given.caSecret -}}{{- $_ := set $jwt "ca" "/etc/quorate/jwt/ca.crt" -}}{{- end -}}
{{- else if $given.caSecret -}}
{{- fail "auth.jwt.caSecret: has no effect without auth.jwt.keys" -}}
{{- end -}}
{{- toJson $jwt -}}
{{- end -}}

{{/* admin.jwt of quorate.yaml, likewise. */}}
{{- define "quorate.adminJwt" -}}
{{- $given := default dict .Values.admin.jwt -}}
{{- $jwt := dict -}}
{{- if and $given.keys $given.keysSecret -}}
{{- fail "admin.jwt.keysSecret: set either this or admin.jwt.keys" -}}
{{- else if and $given.caSecret (not $given.keys) -}}
{{- fail "admin.jwt.caSecret: has no effect without admin.jwt.keys" -}}
{{- else if or $given.keys $given.keysSecret -}}
{{- $roles := list -}}
{{- range $role, $groups := $given.roles -}}{{- range $groups -}}{{- $roles = append $roles (print $role "=" .) -}}{{- end -}}{{- end -}}
{{- $jwt = dict "keys" (default "/etc/quorate/jwt/admin/keys" $given.keys) "roles" $roles -}}
{{- range $name, $value := omit $given "keys" "keysSecret" "caSecret" "roles" -}}{{- $_ := set $jwt (snakecase $name) $value -}}{{- end -}}
{{- if $given.caSecret -}}{{- $_ := set $jwt "ca" "/etc/quorate/jwt/admin/ca.crt" -}}{{- end -}}
{{- else if or $given.audience $given.roles -}}
{{- fail "admin.jwt: has no effect without admin.jwt.keys or admin.jwt.keysSecret" -}}
{{- end -}}
{{- toJson $jwt -}}
{{- end -}}

{{/* Refuses the options in `config` that the chart would override. The server checks all others. */}}
{{- define "quorate.checkOwnOptions" -}}
{{- $own := dict
    "listeners" "listeners" "connectors" "connectors"
    "node.name" "fullnameOverride" "node.data_dir" "persistence" "node.watch_files" ""
    "cluster.listen" "" "cluster.advertise" "" "cluster.seeds" "" "cluster.bootstrap_expect" "replicas"
    "cluster.tls" "cluster.tls" "cluster.allow_plaintext" "cluster.linkSecurity"
    "admin.listen" "" "admin.tls" "admin" "metrics.listen" "" "metrics.grpc_health" "grpcProbes"
    "console.listen" "console.enabled" "console.hosts" "console.hosts" "console.tls" "console.tlsSecret"
    "auth.allow_anonymous" "auth.allowAnonymous" "auth.password_file" "auth.usersSecret" "auth.password_dir" "auth.usersSecret" -}}
{{- if .Values.auth.acl -}}{{- $_ := set $own "auth.acl" "auth.acl" -}}{{- end -}}
{{- range include "quorate.jwt" . | fromJson | keys -}}{{- $_ := set $own (print "auth.jwt." .) "auth.jwt" -}}{{- end -}}
{{- range include "quorate.adminJwt" . | fromJson | keys -}}{{- $_ := set $own (print "admin.jwt." .) "admin.jwt" -}}{{- end -}}
{{- if .Values.auth.storedGroupsAllow -}}{{- $_ := set $own "auth.stored_groups_allow" "auth.storedGroupsAllow" -}}{{- end -}}
{{- range $name, $value := pick (default dict .Values.console) "rest" "jwtHeader" -}}
{{- if $value -}}{{- $_ := set $own (print "console." (snakecase $name)) (print "console." $name) -}}{{- end -}}
{{- end -}}
{{- range $path, $value := $own -}}
{{- $at := $.Values.config -}}
{{- range splitList "." $path -}}{{- $at = index (ternary $at dict (kindIs "map" $at)) . -}}{{- end -}}
{{- if not (kindIs "invalid" $at) -}}
{{- fail (printf "config.%s: the chart sets this option%s" $path (ternary "" (print "; use the value " $value) (empty $value))) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* Not empty if this image is of a release before 0.6.0. Other tags may be of any numbering. */}}
{{- define "quorate.isOldImage" -}}
{{- regexFind ":v?0\\.[1-5]\\.0(-dev)?$" . -}}
{{- end -}}

{{/* Not empty if these options hold the feature level below that of 0.6.0. */}}
{{- define "quorate.holdsOldLevel" -}}
{{- $level := dig "feature_level" 0 (default dict .cluster) | int -}}
{{- if and (gt $level 0) (lt $level 17) -}}{{ $level }}{{- end -}}
{{- end -}}

{{/* With --reuse-values, either may be left from an earlier upgrade. */}}
{{- define "quorate.checkVersion" -}}
{{- if include "quorate.isOldImage" (include "quorate.image" . | trimAll "\"") -}}
{{- fail (printf "image.tag: this chart needs 0.6.0 or later; run %s with the chart of that release" .Values.image.tag) -}}
{{- end -}}
{{- with include "quorate.holdsOldLevel" .Values.config -}}
{{- fail (printf "config.cluster.feature_level: must be 0, or at least 17. A cluster that runs at level %s cannot be upgraded pod by pod; see docs/kubernetes.md, Upgrades and restarts" .) -}}
{{- end -}}
{{- end -}}

{{/* quorate.yaml. What differs from pod to pod comes by the environment, what depends on the number
     of pods by start.sh. */}}
{{- define "quorate.config" -}}
{{- /* On the gRPC ports [::] takes IPv4 as well; MQTT and metrics need * for that. */ -}}
{{- $any := ternary "[::]" "0.0.0.0" .Values.ipv6 -}}
{{- $cluster := dict "listen" (printf "%s:7400" $any) -}}
{{- if include "quorate.linksSecret" . -}}
{{- $_ := set $cluster "tls" (include "quorate.certificate" "links" | fromJson) -}}
{{- else if include "quorate.linkCaSecret" . -}}
{{- $_ := set $cluster "tls" (include "quorate.certificate" "links" | replace "/etc/" "/run/" | fromJson) -}}
{{- else -}}
{{- $_ := set $cluster "allow_plaintext" true -}}
{{- end -}}
{{- if dig "enabled" false (default dict .Values.rebalance) -}}
{{- $_ := set $cluster "rebalance_after" (default "2m" .Values.rebalance.after) -}}
{{- $_ := set $cluster "rebalance_rate" (int (default 100 .Values.rebalance.rate)) -}}
{{- end -}}
{{- $adminTls := include "quorate.certificate" "admin" | fromJson -}}
{{- $_ := set $adminTls "verify_client" (default "require" .Values.admin.clientCertificates) -}}
{{- $threads := include "quorate.threads" . | int -}}
{{- $config := dict
    "node" (dict "data_dir" "/var/lib/quorate")
    "listeners" (include "quorate.listeners" . | fromJsonArray)
    "cluster" $cluster
    "admin" (dict "listen" (printf "%s:7401" $any) "tls" $adminTls)
    "metrics" (dict "listen" (ternary "*:9641" "0.0.0.0:9641" .Values.ipv6))
    "auth" (dict "allow_anonymous" .Values.auth.allowAnonymous "password_dir" "/etc/quorate-users") -}}
{{- if .Values.grpcProbes -}}{{- $_ := set $config.metrics "grpc_health" (printf "%s:9642" $any) -}}{{- end -}}
{{- if dig "enabled" false (default dict .Values.console) -}}
{{- $console := dict "listen" "127.0.0.1:9643" -}}
{{- if include "quorate.consoleSecret" . -}}
{{- $console = dict "listen" (printf "%s:9643" $any) "tls" (omit (include "quorate.certificate" "console" | fromJson) "ca") -}}
{{- end -}}
{{- with .Values.console.hosts -}}{{- $_ := set $console "hosts" (append . "localhost" | uniq) -}}{{- end -}}
{{- $_ := set $config "console" $console -}}
{{- end -}}
{{- with include "quorate.adminJwt" . | fromJson -}}{{- $_ := set $config.admin "jwt" . -}}{{- end -}}
{{- range $name, $value := pick (default dict .Values.console) "rest" "jwtHeader" -}}
{{- if and $value (not $config.console) -}}{{- fail (printf "console.%s: has no effect without console.enabled" $name) -}}{{- end -}}
{{- if $value -}}{{- $_ := set $config.console (snakecase $name) $value -}}{{- end -}}
{{- end -}}
{{- with .Values.auth.storedGroupsAllow -}}{{- $_ := set $config.auth "stored_groups_allow" . -}}{{- end -}}
{{- if .Values.auth.acl -}}{{- $_ := set $config.auth "acl" "/etc/quorate/acl" -}}{{- end -}}
{{- with include "quorate.jwt" . | fromJson -}}{{- $_ := set $config.auth "jwt" . -}}{{- end -}}
{{- $connectors := dict -}}
{{- range $name, $each := .Values.connectors -}}{{- if kindIs "map" $each -}}{{- $_ := set $connectors $name $each -}}{{- end -}}{{- end -}}
{{- with $connectors -}}{{- $_ := set $config "connectors" . -}}{{- end -}}
{{- /* A password takes 64 MiB while it is checked, and the server does not see the CPU request. */ -}}
{{- $memory := include "quorate.memory" . | int -}}
{{- $defaults := dict
    "auth" (dict "password_workers" (min $threads (max 1 (div $memory 512))))
    "node" (dict "loops" $threads "workers" (div (add1 $threads) 2)) -}}
{{- /* With a file of tokens, even an empty one, every request needs a token or a certificate. */ -}}
{{- if eq $adminTls.verify_client "optional" -}}{{- $_ := set $defaults "admin" (dict "tokens_file" "/etc/quorate/no-tokens") -}}{{- end -}}
{{- mustMergeOverwrite $defaults (deepCopy .Values.config) $config | toYaml -}}
{{- end -}}

{{/* The same without the options that a running server takes up by itself. */}}
{{- define "quorate.restartConfig" -}}
{{- $config := omit (include "quorate.config" . | fromYaml) "connectors" -}}
{{- range $path := .Files.Lines "files/live-options.txt" -}}
{{- $part := splitList "." $path -}}
{{- if eq (len $part) 2 -}}
{{- with get $config (first $part) -}}
{{- $_ := unset . (last $part) -}}
{{- if not . -}}{{- $_ := unset $config (first $part) -}}{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- $config | toYaml -}}
{{- end -}}

{{/* The files of the ConfigMap, which a pod has in /etc/quorate. */}}
{{- define "quorate.files" -}}
{{- if .Values.backup.awaitRestore }}
{{- if gt (int .Values.replicas) 3 }}
{{- fail "backup.awaitRestore: replicas must be at most 3 during a restore, or the other pods could form an empty cluster; scale out afterwards" }}
{{- end }}
await-restore: {{ ternary "keep-tokens" "" (default false .Values.backup.keepTokens) | quote }}
{{- end }}
replicas: {{ .Values.replicas | int | toString | quote }}
seeds: |
  {{- range include "quorate.founders" . | int | until }}
  {{- if include "quorate.seedServices" $ }}
  {{ include "quorate.name" $ }}-seed-{{ . }}.{{ $.Release.Namespace }}.svc:7400
  {{- else }}
  {{ include "quorate.name" $ }}-{{ . }}.{{ include "quorate.nodes" $ }}.{{ $.Release.Namespace }}.svc:7400
  {{- end }}
  {{- end }}
quorate.yaml: | {{- include "quorate.config" . | nindent 2 }}
{{- with .Values.auth.acl }}
acl: | {{- . | nindent 2 }}
{{- end }}
start.sh: | {{- .Files.Get "files/start.sh" | nindent 2 }}
stop.sh: | {{- .Files.Get "files/stop.sh" | nindent 2 }}
no-tokens: ""
{{- $taken := splitList " " "await-restore replicas seeds quorate.yaml acl start.sh stop.sh no-tokens admin console jwt links psk tls" }}
{{- range $name, $text := .Values.configFiles }}
{{- if has $name $taken }}{{ fail (printf "configFiles.%s: the chart uses this name; choose another" $name) }}{{ end }}
{{- if kindIs "string" $text }}
{{ quote $name }}: {{ toJson $text }}
{{- end }}
{{- end }}
{{- end -}}

{{/* The Secrets whose keys lie beside those files, as sources of a projected volume. */}}
{{- define "quorate.secretSources" -}}
{{- $tls := .Values.tls -}}
{{- $verifies := ne $tls.clientCertificates "none" -}}
{{- if and $tls.crlSecret (not (or $verifies $tls.caSecret)) -}}
{{- fail "tls.crlSecret: has no effect without tls.clientCertificates" -}}
{{- end -}}
{{- $pair := list "tls.crt" "tls.key" -}}
{{- $all := append $pair "ca.crt" -}}
{{- with include "quorate.pskSecret" . }}
- secret: {name: {{ . | quote }}, items: [{key: psk, path: psk/keys}]}
{{- end }}
{{- range $source := list
    (list "console" (include "quorate.consoleSecret" .) $pair)
    (list "admin" (include "quorate.adminSecret" .) $all)
    (list "links" (include "quorate.linksSecret" .) $all)
    (list "links" (include "quorate.linkCaSecret" .) (list "ca.crt" "ca.key"))
    (list "tls" (include "quorate.tlsSecret" .) (ternary $all $pair (and $verifies (empty $tls.caSecret))))
    (list "tls" $tls.caSecret (list "ca.crt"))
    (list "tls" $tls.crlSecret (list "ca.crl"))
    (list "jwt/admin" (dig "jwt" "keysSecret" "" .Values.admin) (list "keys"))
    (list "jwt/admin" (dig "jwt" "caSecret" "" .Values.admin) (list "ca.crt"))
    (list "jwt" (dig "jwt" "caSecret" "" .Values.auth) (list "ca.crt")) }}
{{- with index $source 1 }}
- secret:
    name: {{ . | quote }}
    items:
      {{- range last $source }}
      - {key: {{ . }}, path: {{ first $source }}/{{ . }}}
      {{- end }}
{{- end }}
{{- end }}
{{- end -}}
