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

{{/* The values of the enabled listeners by name, each with its `protocol`. With --reuse-values, a
     release of an earlier chart lacks the defaults of the UDP listeners. */}}
{{- define "quorate.enabledListeners" -}}
{{- $udpPorts := dict "mqttsn" 1884 "mqttsns" 8884 "quic" 14567 -}}
{{- $out := dict -}}
{{- range $name, $listener := .Values.listeners -}}
{{- if $listener.enabled -}}
{{- $defaults := dict "protocol" "TCP" -}}
{{- with get $udpPorts $name -}}{{- $defaults = dict "protocol" "UDP" "port" . "maxConnections" 100000 -}}{{- end -}}
{{- $_ := set $out $name (mergeOverwrite $defaults $listener) -}}
{{- end -}}
{{- end -}}
{{- toJson $out -}}
{{- end -}}

{{/* The Secret with the pre-shared keys of MQTT-SN; empty: there is none. */}}
{{- define "quorate.pskSecret" -}}
{{- if dig "mqttsns" "enabled" false .Values.listeners -}}{{- dig "mqttsns" "pskSecret" "" .Values.listeners -}}{{- end -}}
{{- end -}}

{{/* Refuses an MQTT-SN listener that everybody, or nobody, could use. */}}
{{- define "quorate.checkMqttSn" -}}
{{- $values := .root.Values -}}
{{- $plain := eq .name "mqttsn" -}}
{{- if and $plain (not .listener.allowFrom) -}}
{{- fail "listeners.mqttsn.allowFrom: required, because MQTT-SN has no credentials; list the networks of your devices, or use listeners.mqttsns" -}}
{{- end -}}
{{- $certificates := and (not $plain) (ne $values.tls.clientCertificates "none") (ne (dig "auth" "certificate_name" "none" $values.config) "none") -}}
{{- if not (or .listener.allowAnonymous $values.auth.allowAnonymous .listener.pskSecret $certificates (dig "options" "qos_minus_one" "" .listener)) -}}
{{- $others := ternary "" ", or set listeners.mqttsns.pskSecret, or tls.clientCertificates with config.auth.certificate_name" $plain -}}
{{- fail (printf "listeners.%s.allowAnonymous: no client could connect, because MQTT-SN has no passwords; set it to true%s" .name $others) -}}
{{- end -}}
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
{{- if hasPrefix "mqttsn" $name -}}{{- include "quorate.checkMqttSn" (dict "root" $ "name" $name "listener" $listener) -}}{{- end -}}
{{- with $listener.origins -}}{{- $_ := set $each "origins" . -}}{{- end -}}
{{- if $listener.pskSecret -}}{{- $_ := set $each "tls" (dict "psk_file" "/etc/quorate/psk/keys") -}}{{- end -}}
{{- if and (has $name (list "mqtts" "wss" "https" "grpcs" "mqttsns" "quic")) (or (not $listener.pskSecret) (include "quorate.tlsSecret" $)) -}}
{{- if not (include "quorate.tlsSecret" $) -}}
{{- fail (printf "listeners.%s: this listener needs a TLS certificate; set tls.secretName or tls.certManager.issuer" $name) -}}
{{- end -}}
{{- $tls := dict "cert" "/etc/quorate/tls/tls.crt" "key" "/etc/quorate/tls/tls.key" -}}
{{- if ne $.Values.tls.clientCertificates "none" -}}
{{- $_ := set $tls "ca" "/etc/quorate/tls/ca.crt" -}}
{{- $_ := set $tls "verify_client" $.Values.tls.clientCertificates -}}
{{- end -}}
{{- $_ := set $each "tls" (merge $tls (default dict $each.tls)) -}}
{{- end -}}
{{- $out = append $out $each -}}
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

{{/* The key connectors of quorate.yaml. Only the server can check a whole definition, and it does
     not start with a wrong one, so the likeliest mistakes are refused here. */}}
{{- define "quorate.connectors" -}}
{{- $out := dict -}}
{{- range $name, $each := .Values.connectors -}}
{{- if kindIs "map" $each -}}
{{- $kinds := pick $each "mqtt" "http" "kafka" "modbus" "opcua" "bacnet" "postgres" "republish" "history" -}}
{{- if ne (len $kinds) 1 -}}
{{- fail (printf "connectors.%s: needs exactly one of the keys mqtt, http, kafka, modbus, opcua, bacnet, postgres, republish and history" $name) -}}
{{- end -}}
{{- $limited := and (kindIs "map" $each.queue) (get $each.queue "bytes") -}}
{{- if and (pick $each "http" "kafka" "postgres" "republish" "out") (not $limited) -}}
{{- fail (printf "connectors.%s.queue.bytes: required, to limit the disk space that messages take while the far side is down" $name) -}}
{{- end -}}
{{- if and (hasKey $each "opcua") (not (and (kindIs "map" $each.opcua) (get $each.opcua "security"))) -}}
{{- fail (printf "connectors.%s.opcua.security: required; give cert, key and trust, or none" $name) -}}
{{- end -}}
{{- if hasKey $each "history" -}}
{{- range $key := list "age" "bytes" -}}
{{- if not (and (kindIs "map" $each.history) (get $each.history $key)) -}}
{{- fail (printf "connectors.%s.history.%s: required, to limit what the history keeps" $name $key) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- $_ := set $out $name $each -}}
{{- end -}}
{{- end -}}
{{- toJson $out -}}
{{- end -}}

{{/* quorate.yaml. What differs from pod to pod comes by the environment, what depends on the number
     of pods by start.sh. */}}
{{- define "quorate.config" -}}
{{- /* On the gRPC ports [::] takes IPv4 as well; MQTT and metrics need * for that. */ -}}
{{- $any := ternary "[::]" "0.0.0.0" .Values.ipv6 -}}
{{- $cluster := dict "listen" (printf "%s:7400" $any) -}}
{{- if include "quorate.linksSecret" . -}}
{{- $_ := set $cluster "tls" (include "quorate.certificate" "links" | fromJson) -}}
{{- else -}}
{{- $_ := set $cluster "allow_plaintext" true -}}
{{- end -}}
{{- $adminTls := include "quorate.certificate" "admin" | fromJson -}}
{{- $_ := set $adminTls "verify_client" "require" -}}
{{- $threads := include "quorate.threads" . | int -}}
{{- $config := dict
    "node" (dict "data_dir" "/var/lib/quorate")
    "listeners" (include "quorate.listeners" . | fromJsonArray)
    "cluster" $cluster
    "admin" (dict "listen" (printf "%s:7401" $any) "tls" $adminTls)
    "metrics" (dict "listen" (ternary "*:9641" "0.0.0.0:9641" .Values.ipv6))
    "auth" (dict "allow_anonymous" .Values.auth.allowAnonymous "password_file" "/run/quorate/users") -}}
{{- if .Values.grpcProbes -}}{{- $_ := set $config.metrics "grpc_health" (printf "%s:9642" $any) -}}{{- end -}}
{{- if dig "enabled" false (default dict .Values.console) -}}
{{- $console := dict "listen" "127.0.0.1:9643" -}}
{{- if include "quorate.consoleSecret" . -}}
{{- $console = dict "listen" (printf "%s:9643" $any) "tls" (omit (include "quorate.certificate" "console" | fromJson) "ca") -}}
{{- end -}}
{{- with .Values.console.hosts -}}{{- $_ := set $console "hosts" (append . "localhost" | uniq) -}}{{- end -}}
{{- $_ := set $config "console" $console -}}
{{- end -}}
{{- if .Values.auth.acl -}}{{- $_ := set $config.auth "acl" "/etc/quorate/acl" -}}{{- end -}}
{{- with include "quorate.jwt" . | fromJson -}}{{- $_ := set $config.auth "jwt" . -}}{{- end -}}
{{- with include "quorate.connectors" . | fromJson -}}{{- $_ := set $config "connectors" . -}}{{- end -}}
{{- /* Six write buffers may exist, and a password takes 64 MiB while it is checked. */ -}}
{{- $memory := include "quorate.memory" . | int -}}
{{- $sized := dict
    "auth" (dict "password_workers" (min $threads (max 1 (div $memory 512))))
    "node" (dict "loops" $threads "workers" (div (add1 $threads) 2))
    "storage" (dict "write_buffer" (printf "%dMiB" (min 64 (max 4 (div $memory 40))))) -}}
{{- mustMergeOverwrite $sized (deepCopy .Values.config) $config | toYaml -}}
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
