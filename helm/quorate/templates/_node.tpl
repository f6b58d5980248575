{{/* What the values add to a node, and to the Job that checks its configuration. */}}
{{- define "quorate.extras" -}}
{{- $volumes := default list .Values.extraVolumes -}}
{{- $mounts := default list .Values.extraVolumeMounts -}}
{{- range $index, $secret := .Values.connectorSecrets -}}
{{- $name := printf "connector-secret-%d" $index -}}
{{- $volumes = append $volumes (dict "name" $name "secret" (dict "secretName" $secret "defaultMode" 0440)) -}}
{{- $mounts = append $mounts (dict "name" $name "mountPath" (print "/etc/quorate-connectors/" $secret) "readOnly" true) -}}
{{- end -}}
{{- dict "env" (default list .Values.extraEnv) "volumes" $volumes "mounts" $mounts | toYaml -}}
{{- end -}}

{{/* The pod template of the nodes. Any change of it restarts them. */}}
{{- define "quorate.nodePod" -}}
{{- $name := include "quorate.name" . -}}
{{- $grace := .Values.terminationGracePeriodSeconds | int -}}
{{- $drain := dig "node" "drain_timeout" "30s" .Values.config | toString -}}
{{- if lt $grace (add (include "quorate.seconds" $drain) 30 | int) -}}
{{- fail (printf "terminationGracePeriodSeconds: must be at least 30 seconds longer than config.node.drain_timeout (%s); got %d" $drain $grace) -}}
{{- end -}}
{{- $extra := include "quorate.extras" . | fromYaml -}}
{{- $taints := semverCompare ">=1.26.0-0" .Capabilities.KubeVersion.Version -}}
metadata:
  labels:
    {{- $labels := include "quorate.selector" . | fromYaml }}
    {{- merge $labels .Values.podLabels | toYaml | nindent 4 }}
  annotations:
    {{- $checksum := dict "checksum/config" (printf "%s\n%s" (include "quorate.restartConfig" .) (.Files.Get "files/start.sh") | sha256sum) }}
    {{- merge $checksum .Values.podAnnotations | toYaml | nindent 4 }}
spec:
  terminationGracePeriodSeconds: {{ $grace }}
  {{- include "quorate.podSecurity" . | nindent 2 }}
  {{- if or (include "quorate.looksUpZone" .) .Values.serviceAccountName }}
  serviceAccountName: {{ include "quorate.nodeAccount" . | quote }}
  {{- end }}
  {{- with .Values.affinity }}
  affinity: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with .Values.priorityClassName }}
  priorityClassName: {{ . | quote }}
  {{- end }}
  {{- if or .Values.spreadOverHosts .Values.spreadOverZones }}
  topologySpreadConstraints:
    {{- if .Values.spreadOverHosts }}
    # A host gets a second node only when every other one has its first.
    - maxSkew: 1
      topologyKey: kubernetes.io/hostname
      whenUnsatisfiable: DoNotSchedule
      {{- if $taints }}
      # Otherwise a control plane counts as a host without a node, and holds all others at one.
      nodeTaintsPolicy: Honor
      {{- end }}
      labelSelector: {matchLabels: {{ include "quorate.selector" . | fromYaml | toJson }}}
    {{- end }}
    {{- if .Values.spreadOverZones }}
    - maxSkew: 1
      topologyKey: topology.kubernetes.io/zone
      whenUnsatisfiable: ScheduleAnyway
      labelSelector: {matchLabels: {{ include "quorate.selector" . | fromYaml | toJson }}}
    {{- end }}
  {{- end }}
  {{- if include "quorate.looksUpZone" . }}
  initContainers: {{- include "quorate.zoneContainer" . | nindent 4 }}
  {{- end }}
  containers:
    - name: quorate
      image: {{ include "quorate.image" . }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      {{- include "quorate.containerSecurity" . | nindent 6 }}
      command: [/bin/bash, /etc/quorate/start.sh]
      env:
        - name: QUORATE_NODE__NAME
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        - name: QUORATE_NODE__ZONE
          valueFrom: {{ include "quorate.zoneLabel" . }}
        {{- include "quorate.ctlEnvironment" . | nindent 8 }}
        # The socket needs no certificate, so it still works when that has expired.
        - {name: QUORATE_UNIT_ADMIN_SOCKET, value: /run/quorate/admin.sock}
        - {name: QUORATECTL_SERVER, value: "localhost:7401,unix:/run/quorate/admin.sock"}
        - {name: QUORATE_CLUSTER__ADVERTISE, value: "$(QUORATE_NODE__NAME).$(NODES):7400"}
        - {name: REPLICATION_FACTOR, value: {{ include "quorate.replicationFactor" . | quote }}}
        - {name: STOP_SECONDS, value: {{ sub (sub $grace 15) (include "quorate.seconds" $drain) | toString | quote }}}
        {{- with $extra.env }}{{ toYaml . | nindent 8 }}{{ end }}
      ports:
        {{- range $listener, $each := include "quorate.enabledListeners" . | fromJson }}
        - {name: {{ $listener }}, containerPort: {{ $each.port | int }}{{ if eq $each.protocol "UDP" }}, protocol: UDP{{ end }}}
        {{- end }}
        - {name: links, containerPort: 7400}
        - {name: admin, containerPort: 7401}
        - {name: metrics, containerPort: 9641}
        {{- if include "quorate.consoleSecret" . }}
        - {name: console, containerPort: 9643}
        {{- end }}
      # Has the process opened its disk? A large one takes its time. Waiting for others is no failure.
      startupProbe:
        {{ ternary "grpc: {port: 9642, service: liveness}" "tcpSocket: {port: metrics}" .Values.grpcProbes }}
        periodSeconds: 1
        failureThreshold: 900
      # Do its threads turn? Whatever the cluster, the disk or the load are like.
      livenessProbe:
        {{ ternary "grpc: {port: 9642, service: liveness}" "httpGet: {path: /healthz, port: metrics}" .Values.grpcProbes }}
        periodSeconds: 10
        timeoutSeconds: 5
        failureThreshold: 6
      # Does it serve clients?
      readinessProbe:
        {{ ternary "grpc: {port: 9642, service: readiness}" "httpGet: {path: /readyz, port: metrics}" .Values.grpcProbes }}
        periodSeconds: 1
        timeoutSeconds: 3
        failureThreshold: 6
      lifecycle:
        preStop: {exec: {command: [/bin/bash, /etc/quorate/stop.sh]}}
      resources: {{- toYaml .Values.resources | nindent 8 }}
      volumeMounts:
        - {name: data, mountPath: /var/lib/quorate}
        - {name: tmp, mountPath: /tmp}
        - {name: run, mountPath: /run/quorate}
        - {name: config, mountPath: /etc/quorate, readOnly: true}
        - {name: users, mountPath: /etc/quorate-users, readOnly: true}
        {{- with $extra.mounts }}{{ toYaml . | nindent 8 }}{{ end }}
  volumes:
    {{- with $extra.volumes }}{{ toYaml . | nindent 4 }}{{ end }}
    - {name: tmp, emptyDir: {}}
    - name: users
      secret: {secretName: {{ include "quorate.usersSecret" . | quote }}, defaultMode: 0440}
    - name: run
      emptyDir: {medium: Memory, sizeLimit: 16Mi}
    {{- if include "quorate.looksUpZone" . }}
    {{- include "quorate.tokenVolume" "zone-lookup" | nindent 4 }}
    {{- end }}
    # One volume, so that the certificates can lie below the configuration.
    - name: config
      projected:
        defaultMode: 0440
        sources:
          - configMap: {name: {{ $name | quote }}}
          {{- include "quorate.secretSources" . | trim | nindent 10 }}
    {{- if not .Values.persistence.enabled }}
    - name: data
      emptyDir: {sizeLimit: {{ .Values.persistence.size }}}
    {{- end }}
{{- end -}}

{{/* Refuses a rolling update of nodes that are too old to run beside the new ones. */}}
{{- define "quorate.checkRunningVersion" -}}
{{- $name := include "quorate.name" . -}}
{{- $data := dig "data" dict (lookup "v1" "ConfigMap" .Release.Namespace $name) -}}
{{- $old := include "quorate.holdsOldLevel" (get $data "quorate.yaml" | fromYaml) -}}
{{- with dig "spec" "template" "spec" "containers" list (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) -}}
{{- $old = print $old (include "quorate.isOldImage" (first .).image) -}}
{{- end -}}
{{- if and $old (gt (get $data "replicas" | int) 1) -}}
{{- fail "only a cluster of 0.6.0 or later, at feature level 17 or higher, can be upgraded pod by pod. Nothing was changed. Bring it there with the chart of 0.6.0, or repeat the upgrade with updateStrategy=OnDelete, delete all pods at once, then set updateStrategy=RollingUpdate" -}}
{{- end -}}
{{- end -}}

{{/* Refuses a rolling update while a pod is down. The controller goes from the highest ordinal
     downwards and waits only for the pods that it has passed, so it would stop a second one.
     Takes (dict "root" $ "checksum" CHECKSUM-OF-THE-NEW-POD-TEMPLATE). */}}
{{- define "quorate.checkRollout" -}}
{{- $root := .root -}}
{{- $name := include "quorate.name" $root -}}
{{- $running := lookup "apps/v1" "StatefulSet" $root.Release.Namespace $name -}}
{{- $before := dig "spec" "replicas" 0 $running | int -}}
{{- $changed := ne .checksum (dig "metadata" "annotations" "checksum/pod-template" "" $running) -}}
{{- $resumed := and (eq (dig "spec" "updateStrategy" "type" "" $running) "OnDelete") (lt (dig "status" "updatedReplicas" 0 $running | int) $before) -}}
{{- if and (or $changed $resumed) (lt (dig "status" "readyReplicas" 0 $running | int) $before) -}}
{{- $down := "" -}}
{{- range $ordinal := until (min $before (int $root.Values.replicas) | int) -}}
{{- $pod := printf "%s-%d" $name $ordinal -}}
{{- $ready := false -}}
{{- range dig "status" "conditions" list (lookup "v1" "Pod" $root.Release.Namespace $pod) -}}
{{- if and (eq .type "Ready") (eq .status "True") -}}{{- $ready = true -}}{{- end -}}
{{- end -}}
{{- if and $ready $down -}}
{{- fail (printf "pod %s is not ready, and this upgrade would restart %s as well, which can cost the quorum. Nothing was changed. Repair %s first. If it needs this upgrade, set updateStrategy=OnDelete, delete the pod, and set updateStrategy=RollingUpdate when it is ready" $down $pod $down) -}}
{{- else if not $ready -}}
{{- $down = $pod -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
