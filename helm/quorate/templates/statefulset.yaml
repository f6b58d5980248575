{{- $name := include "quorate.name" . -}}
{{- if eq (int .Values.replicas) 2 -}}
{{- fail "replicas: expected 1, or 3 and more, because two nodes bear no more failures than one, got 2" -}}
{{- end -}}
{{- $grace := .Values.terminationGracePeriodSeconds | int -}}
{{- $drain := dig "node" "drain_timeout" "30s" .Values.config | toString -}}
{{- if lt $grace (add (include "quorate.seconds" $drain) 30 | int) -}}
{{- fail (printf "terminationGracePeriodSeconds: expected at least 30 seconds more than config.node.drain_timeout, %s, got %d" $drain $grace) -}}
{{- end -}}
{{- $served := semverCompare ">=1.27.0-0" .Capabilities.KubeVersion.Version -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.commonLabels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas | int }}
  serviceName: {{ include "quorate.nodes" . | quote }}
  # All at once, also after a power cut: no node is ready before a majority runs.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  minReadySeconds: 5
  {{- if and .Values.persistence.enabled $served }}
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: {{ .Values.persistence.whenDeleted }}
    whenScaled: {{ .Values.persistence.whenScaled }}
  {{- end }}
  selector:
    matchLabels: {{- include "quorate.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- $labels := include "quorate.selector" . | fromYaml }}
        {{- merge $labels .Values.podLabels | toYaml | nindent 8 }}
      annotations:
        {{- $checksum := dict "checksum/config" (printf "%s\n%s" (include "quorate.restartConfig" .) (.Files.Get "files/start.sh") | sha256sum) }}
        {{- merge $checksum .Values.podAnnotations | toYaml | nindent 8 }}
    spec:
      terminationGracePeriodSeconds: {{ $grace }}
      {{- include "quorate.podSecurity" . | nindent 6 }}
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
          labelSelector: {matchLabels: {{ include "quorate.selector" . | fromYaml | toJson }}}
        {{- end }}
        {{- if .Values.spreadOverZones }}
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {{ include "quorate.selector" . | fromYaml | toJson }}}
        {{- end }}
      {{- end }}
      containers:
        - name: quorate
          image: {{ include "quorate.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          {{- include "quorate.containerSecurity" . | nindent 10 }}
          command: [/bin/bash, /etc/quorate/start.sh]
          env:
            - name: QUORATE_NODE__NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            {{- include "quorate.ctlEnvironment" . | nindent 12 }}
            - {name: QUORATECTL_SERVER, value: "localhost:7401"}
            - {name: QUORATE_CLUSTER__ADVERTISE, value: "$(QUORATE_NODE__NAME).$(NODES):7400"}
            - {name: STOP_SECONDS, value: {{ sub (sub $grace 15) (include "quorate.seconds" $drain) | toString | quote }}}
          ports:
            {{- range $listener, $each := .Values.listeners }}
            {{- if $each.enabled }}
            - {name: {{ $listener }}, containerPort: {{ $each.port | int }}}
            {{- end }}
            {{- end }}
            - {name: links, containerPort: 7400}
            - {name: admin, containerPort: 7401}
            - {name: metrics, containerPort: 9641}
          # Has the process opened its disk? A large one takes its time. Waiting for others is no failure.
          startupProbe:
            {{ ternary "grpc: {port: 9642, service: liveness}" "tcpSocket: {port: metrics}" .Values.grpcProbes }}
            periodSeconds: 2
            failureThreshold: 450
          # Do its threads turn? Whatever the cluster, the disk or the load are like.
          livenessProbe:
            {{ ternary "grpc: {port: 9642, service: liveness}" "httpGet: {path: /healthz, port: metrics}" .Values.grpcProbes }}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # Does it serve clients?
          readinessProbe:
            {{ ternary "grpc: {port: 9642, service: readiness}" "httpGet: {path: /readyz, port: metrics}" .Values.grpcProbes }}
            periodSeconds: 3
            timeoutSeconds: 3
            failureThreshold: 2
          lifecycle:
            preStop: {exec: {command: [/bin/bash, /etc/quorate/stop.sh]}}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/quorate}
            - {name: run, mountPath: /run/quorate}
            - {name: config, mountPath: /etc/quorate, readOnly: true}
            - {name: users, mountPath: /etc/quorate-users, readOnly: true}
      volumes:
        - name: users
          secret: {secretName: {{ include "quorate.usersSecret" . | quote }}, defaultMode: 0440}
        - name: run
          emptyDir: {medium: Memory, sizeLimit: 16Mi}
        # One volume, so that the certificates can lie below the configuration.
        - name: config
          projected:
            defaultMode: 0440
            sources:
              - configMap: {name: {{ $name | quote }}}
              {{- $secrets := dict "admin" (include "quorate.adminSecret" .) "tls" (include "quorate.tlsSecret" .) "links" (include "quorate.linksSecret" .) }}
              {{- range $folder, $secret := $secrets }}
              {{- if $secret }}
              - secret:
                  name: {{ $secret | quote }}
                  items:
                    - {key: tls.crt, path: {{ $folder }}/tls.crt}
                    - {key: tls.key, path: {{ $folder }}/tls.key}
                    {{- if or (ne $folder "tls") (ne $.Values.tls.clientCertificates "none") }}
                    - {key: ca.crt, path: {{ $folder }}/ca.crt}
                    {{- end }}
              {{- end }}
              {{- end }}
        {{- if not .Values.persistence.enabled }}
        - name: data
          emptyDir: {sizeLimit: {{ .Values.persistence.size }}}
        {{- end }}
  {{- if .Values.persistence.enabled }}
  volumeClaimTemplates:
    - metadata:
        name: data
        labels: {{- include "quorate.selector" . | nindent 10 }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources: {requests: {storage: {{ .Values.persistence.size }}}}
  {{- end }}
