# Alerts, each with a section in RUNBOOK.md. SELF stands for the labels of the release's nodes,
# MAJORITY for more than half of them, BUDGET for the labels of their disruption budget; they are
# filled in when the chart is rendered.
- name: quorate-availability
  rules:
    - alert: QuorateNodeDown
      expr: >-
        up{SELF} == 0
      for: 2m
      labels: {severity: warning}
      annotations:
        summary: "Node {{ $labels.pod }} is down"
        description: "The others carry on while they are a majority. Nothing acknowledged is lost."
    - alert: QuorateQuorumAtRisk
      expr: >-
        count(quorate_raft_spare_voters{SELF} == 0 and on (pod) quorate_peers{SELF,state="down"} >
        0)
      for: 10m
      labels: {severity: critical}
      annotations:
        summary: "One more lost node stops some shards"
    - alert: QuorateNoMajority
      expr: >-
        count(up{SELF} == 1) < MAJORITY or absent(up{SELF} == 1) or
        min(quorate_cluster_view_stale{SELF}) == 1
      for: 1m
      labels: {severity: critical}
      annotations:
        summary: "A majority of the nodes is down or cut off"
        description: "Publishes of QoS 1 and 2, durable sessions and retained messages are refused until a majority runs."
    - alert: QuorateNodeNotReady
      expr: >-
        quorate_ready{SELF} == 0
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: "Node {{ $labels.pod }} runs and does not serve"
        description: "Its clients are on other nodes."
    - alert: QuorateDrainStuck
      expr: >-
        quorate_drain_remaining_leaders{SELF} + quorate_drain_remaining_sessions{SELF} > 0 or on
        (pod) quorate_drain_state{SELF,state="leaving"} == 1
      for: 30m
      labels: {severity: warning}
      annotations:
        summary: "Node {{ $labels.pod }} does not get rid of its work"
    - alert: QuorateBudgetBlocks
      expr: >-
        kube_poddisruptionbudget_status_pod_disruptions_allowed{BUDGET} == 0
      for: 30m
      labels: {severity: warning}
      annotations:
        summary: "No host with a node can be drained"
    - alert: QuorateRestarts
      expr: >-
        changes(process_start_time_seconds{SELF}[30m]) > 2
      labels: {severity: warning}
      annotations:
        summary: "Node {{ $labels.pod }} started {{ $value }} times in half an hour"
    - alert: QuorateRejoins
      expr: >-
        increase(quorate_node_rejoins_total{SELF}[30m]) > 2
      labels: {severity: warning}
      annotations:
        summary: "Node {{ $labels.pod }} is fenced again and again, and drops its clients each time"
    - alert: QuorateConfigurationsDiffer
      expr: >-
        count(count_values("hash", quorate_config_hash{SELF})) > 1
      for: 30m
      labels: {severity: warning}
      annotations:
        summary: "The nodes run {{ $value }} configurations"
    - alert: QuorateVersionsDiffer
      expr: >-
        count(count by (version) (quorate_build_info{SELF})) > 1
      for: 30m
      labels: {severity: warning}
      annotations:
        summary: "The nodes run {{ $value }} versions"
        description: "An upgrade has not finished."
- name: quorate-consensus
  rules:
    - alert: QuorateShardsWithoutLeader
      expr: >-
        min(quorate_raft_leaderless_groups{SELF}) > 0 or
        sum(quorate_raft_groups{SELF,role="leader"}) < quantile_over_time(0.5,
        sum(quorate_raft_groups{SELF,role="leader"})[1d:5m])
      for: 1m
      labels: {severity: critical}
      annotations:
        summary: "Some shards have no leader"
        description: "Clients of these shards are refused or wait. Compared with the median of the last day."
    - alert: QuorateReplicasMissing
      expr: >-
        min(quorate_raft_under_replicated_groups{SELF}) > 0
      for: 30m
      labels: {severity: warning}
      annotations:
        summary: "{{ $value }} groups have fewer replicas than they should"
        description: "A member is unreachable, perhaps one that has no pod, or new replicas are not being built."
    - alert: QuorateLeadersFlap
      expr: >-
        sum by (namespace, pod) (increase(quorate_raft_leader_changes_total{SELF}[30m])) > 5 * sum
        by (namespace, pod) (quorate_raft_groups{SELF})
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: "Shards change their leaders again and again"
        description: "Each change delays acknowledgements by up to seconds."
    - alert: QuorateReplicaStopped
      expr: >-
        quorate_raft_replicas_stopped{SELF} > 0
      for: 1m
      labels: {severity: critical}
      annotations:
        summary: "{{ $value }} replicas of {{ $labels.pod }} take no part"
        description: "They were damaged, or differ from their leader. Their shards bear one failure less."
    - alert: QuorateStatesDiffer
      expr: >-
        increase(quorate_raft_state_checks_total{SELF,result="failed"}[1h]) > 0
      labels: {severity: critical}
      annotations:
        summary: "A replica differs from others, says {{ $labels.pod }}"
        description: "One that a majority outvotes was stopped. Where two voters differ both go on."
    - alert: QuorateUnreplicated
      expr: >-
        quorate_raft_unreplicated{SELF} > 0
      for: 1m
      labels: {severity: critical}
      annotations:
        summary: "{{ $labels.pod }} may have acknowledged {{ $value }} entries that no majority holds"
        description: "This cannot happen while disks keep what they have said to hold."
    - alert: QuorateFollowersBehind
      expr: >-
        quorate_raft_follower_lag{SELF} > 100000
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: "A replica is {{ $value | humanize }} entries behind its leader on {{ $labels.pod }}"
        description: "Its shard bears one failure less until it has caught up."
    - alert: QuorateSnapshotsFail
      expr: >-
        increase(quorate_raft_snapshot_total{SELF,result="failed"}[30m]) > 3 unless on (pod)
        increase(quorate_raft_snapshot_total{SELF,result="ok"}[30m]) > 0
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: "{{ $labels.pod }} does not get the snapshots that it needs"
    - alert: QuorateProposalsFail
      expr: >-
        rate(quorate_raft_proposals_failed_total{SELF}[5m]) > 1
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: "{{ $labels.pod }} cannot commit {{ $value | humanize }} entries a second"
    - alert: QuorateSlowCommit
      expr: >-
        histogram_quantile(0.99, sum by (namespace, pod, le)
        (rate(quorate_raft_commit_seconds_bucket{SELF}[5m]))) > 0.25
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: "One commit in a hundred of {{ $labels.pod }} takes more than {{ $value | humanizeDuration }}"
        description: "Acknowledgements take at least as long."
- name: quorate-storage
  rules:
    - alert: QuorateSlowDisk
      expr: >-
        histogram_quantile(0.99, sum by (namespace, pod, le)
        (rate(quorate_raft_fsync_seconds_bucket{SELF}[5m]))) > 0.1
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: "One sync in a hundred of {{ $labels.pod }} takes more than {{ $value | humanizeDuration }}"
    - alert: QuorateStorageErrors
      expr: >-
        sum by (namespace, pod, op) (increase(quorate_storage_errors_total{SELF}[15m])) > 0
      labels: {severity: critical}
      annotations:
        summary: "The storage of {{ $labels.pod }} failed to {{ $labels.op }}"
    - alert: QuorateCorruption
      expr: >-
        increase(quorate_corruption_detected_total{SELF}[1h]) > 0
      labels: {severity: critical}
      annotations:
        summary: "{{ $labels.pod }} read records that fail their checksum"
        description: "They are not served."
    - alert: QuorateDiskFilling
      expr: >-
        quorate_disk_free_bytes{SELF} / (quorate_disk_free_bytes{SELF} +
        quorate_disk_used_bytes{SELF}) < 0.2
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: "{{ $value | humanizePercentage }} of the disk of {{ $labels.pod }} are free"
        description: "At 10 % what grows the data is refused."
    - alert: QuorateDiskFull
      expr: >-
        quorate_disk_free_bytes{SELF} / (quorate_disk_free_bytes{SELF} +
        quorate_disk_used_bytes{SELF}) < 0.1
      for: 1m
      labels: {severity: critical}
      annotations:
        summary: "The disk of {{ $labels.pod }} is full"
        description: "Publishes that would be stored, new durable sessions and retained messages are refused (0x97)."
    - alert: QuorateDiskFullTomorrow
      expr: >-
        predict_linear(quorate_disk_free_bytes{SELF}[6h], 86400) < 0 and on (namespace, pod) time()
        - process_start_time_seconds{SELF} > 21600
      for: 1h
      labels: {severity: warning}
      annotations:
        summary: "The disk of {{ $labels.pod }} is full within a day, if it goes on like this"
    - alert: QuorateAppendsRefused
      expr: >-
        increase(quorate_raft_appends_refused_total{SELF}[5m]) > 0
      labels: {severity: critical}
      annotations:
        summary: "{{ $labels.pod }} does not store what its leaders send"
        description: "Its disk is above `storage.disk_stop`; its shards bear one failure less."
- name: quorate-resources
  rules:
    - alert: QuorateMemoryHigh
      expr: >-
        process_resident_memory_bytes{SELF} / (quorate_memory_limit_bytes{SELF} > 0) > 0.65
      for: 15m
      labels: {severity: warning}
      annotations:
        summary: "{{ $labels.pod }} uses {{ $value | humanizePercentage }} of its memory limit"
        description: "At 70 % publishers are made to wait."
    - alert: QuorateOverload
      expr: >-
        quorate_overload_level{SELF} >= 1
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: "{{ $labels.pod }} makes publishers wait"
        description: "Level {{ $value }}: 1 publishers wait, 2 connects are refused, 3 buffers are closed."
    - alert: QuorateRefusesConnects
      expr: >-
        quorate_overload_level{SELF} >= 2
      labels: {severity: critical}
      annotations:
        summary: "{{ $labels.pod }} refuses new clients"
        description: "Its memory is used up."
    - alert: QuorateFileDescriptors
      expr: >-
        process_open_fds{SELF} / process_max_fds{SELF} > 0.8
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: "{{ $labels.pod }} uses {{ $value | humanizePercentage }} of its file descriptors"
        description: "At the end of them no client is accepted."
    - alert: QuorateConnectionLimit
      expr: >-
        sum by (namespace, pod) (quorate_sockets{SELF}) / on (namespace, pod)
        quorate_connection_limit{SELF} > 0.85
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: "{{ $labels.pod }} has {{ $value | humanizePercentage }} of the connections it may have"
    - alert: QuorateLoopsLate
      expr: >-
        histogram_quantile(0.99, sum by (namespace, pod, le)
        (rate(quorate_event_loop_delay_seconds_bucket{SELF}[5m]))) > 0.1
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: "The front-end of {{ $labels.pod }} is {{ $value | humanizeDuration }} late"
        description: "Every client of the node feels it."
- name: quorate-links
  rules:
    - alert: QuorateLinksMissing
      expr: >-
        sum by (namespace, pod) (quorate_link_streams_out{SELF,class="consensus"}) < on (namespace)
        group_left () count by (namespace) (up{SELF} == 1) - 1
      for: 2m
      labels: {severity: warning}
      annotations:
        summary: "{{ $labels.pod }} does not reach every other node"
    - alert: QuorateLinksRefused
      expr: >-
        sum by (namespace, pod, reason) (increase(quorate_link_refused_total{SELF}[3m])) > 0
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: "{{ $labels.pod }} refuses greetings: {{ $labels.reason }}"
        description: "A node with a wrong certificate or of another cluster, or somebody who is no node."
    - alert: QuorateClocksDiffer
      expr: >-
        max by (namespace, pod) (abs(quorate_clock_skew_seconds{SELF})) > 0.5
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: "The clock of {{ $labels.pod }} is {{ $value }} s from that of another node"
    - alert: QuorateLinksSlow
      expr: >-
        histogram_quantile(0.99, sum by (namespace, pod, le)
        (rate(quorate_link_rtt_seconds_bucket{SELF,class="consensus"}[5m]))) > 0.1
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: "A round trip from {{ $labels.pod }} takes {{ $value | humanizeDuration }}"
- name: quorate-messages
  rules:
    - alert: QuorateMessagesWaitLong
      expr: >-
        max by (namespace) (quorate_oldest_queued_age_seconds{SELF}) > 86400
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: "A message has waited for its subscriber for more than a day"
    - alert: QuorateMessagesDropped
      expr: >-
        sum by (namespace, reason)
        (increase(quorate_publish_dropped_total{SELF,reason=~"queue_messages|queue_bytes|outbox_full"}[10m]))
        > 0
      labels: {severity: warning}
      annotations:
        summary: "{{ $value | humanize }} stored messages were dropped: {{ $labels.reason }}"
        description: "A queue reached its limit. Its session is offline, was evicted, or has a policy other than pace."
    - alert: QuoratePublishersPaced
      expr: >-
        sum by (namespace) (rate(quorate_publish_paced_total{SELF}[5m])) > 0
      for: 15m
      labels: {severity: warning}
      annotations:
        summary: "A slow subscriber has been pacing publishers for 15 minutes"
        description: "Acknowledgements are delayed. The subscriber is evicted if its queue keeps growing."
    - alert: QuorateSubscriberEvicted
      expr: >-
        sum by (namespace) (increase(quorate_evictions_total{SELF}[10m])) > 0
      labels: {severity: warning}
      annotations:
        summary: "Subscribers were disconnected because their queues were full"
        description: "They have lost messages. The log names each client and the limit."
    - alert: QuorateQueueBudgetHigh
      expr: >-
        quorate_queue_budget_used_bytes{SELF} / (quorate_queue_budget_limit_bytes{SELF} > 0) > 0.8
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: "Queues use {{ $value | humanizePercentage }} of the {{ $labels.budget }} budget of {{ $labels.pod }}"
        description: "Above the budget the largest queues are trimmed or their clients are evicted."
    - alert: QuorateQueueBudgetDrops
      expr: >-
        sum by (namespace)
        (increase(quorate_publish_dropped_total{SELF,reason="queue_budget"}[10m])) > 0
      labels: {severity: critical}
      annotations:
        summary: "{{ $value | humanize }} messages were dropped or refused to keep a queue budget"
        description: "A node has no room for the queues, although they may be within their own limits."
    - alert: QuorateSessionsAbandoned
      expr: >-
        max by (namespace) (quorate_oldest_offline_session_age_seconds{SELF}) > 30 * 86400
      for: 1h
      labels: {severity: warning}
      annotations:
        summary: "A session has been offline for {{ $value | humanizeDuration }}"
        description: "Sessions do not expire by default, and their queues count against the budgets."
    - alert: QuoratePublishesUnanswered
      expr: >-
        sum by (namespace, reason)
        (increase(quorate_publish_dropped_total{SELF,reason=~"no_quorum|publish_timeout"}[5m])) > 0
      for: 2m
      labels: {severity: critical}
      annotations:
        summary: "Publishes find no quorum in time"
        description: "Publishers are told 0x97 and have to send again."
    - alert: QuorateAcksSlowFast
      expr: >-
        (1 - sum by (namespace) (rate(quorate_publish_ack_seconds_bucket{SELF,le="0.25"}[5m])) / sum
        by (namespace) (rate(quorate_publish_ack_seconds_count{SELF}[5m]))) > 0.144 and (1 - sum by
        (namespace) (rate(quorate_publish_ack_seconds_bucket{SELF,le="0.25"}[1h])) / sum by
        (namespace) (rate(quorate_publish_ack_seconds_count{SELF}[1h]))) > 0.144
      for: 2m
      labels: {severity: critical}
      annotations:
        summary: "{{ $value | humanizePercentage }} of the publishes are acknowledged later than 250 ms"
        description: "At this rate a month's allowance of 1 % is used up in two days."
    - alert: QuorateAcksSlow
      expr: >-
        (1 - sum by (namespace) (rate(quorate_publish_ack_seconds_bucket{SELF,le="0.25"}[6h])) / sum
        by (namespace) (rate(quorate_publish_ack_seconds_count{SELF}[6h]))) > 0.01 and (1 - sum by
        (namespace) (rate(quorate_publish_ack_seconds_bucket{SELF,le="0.25"}[3d])) / sum by
        (namespace) (rate(quorate_publish_ack_seconds_count{SELF}[3d]))) > 0.01
      for: 1h
      labels: {severity: warning}
      annotations:
        summary: "More than 1 % of the publishes are acknowledged later than 250 ms, for days"
- name: quorate-clients
  rules:
    - alert: QuorateLoginsFail
      expr: >-
        sum by (namespace) (rate(quorate_auth_total{SELF,result="refused"}[5m])) > 5
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: "{{ $value | humanize }} logins a second are refused"
        description: "A fleet with old credentials, or somebody who guesses."
    - alert: QuorateClientsReconnect
      expr: >-
        sum by (namespace) (rate(quorate_connects_total{SELF,result="accepted"}[5m])) / sum by
        (namespace) (quorate_connections{SELF}) > 0.1 and sum by (namespace)
        (quorate_connections{SELF}) > 100
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: "{{ $value | humanizePercentage }} of the clients connect anew each second"
    - alert: QuorateTlsFails
      expr: >-
        sum by (namespace, reason)
        (rate(quorate_tls_handshake_failures_total{SELF,reason=~"protocol|certificate"}[10m])) > 1
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: "{{ $value | humanize }} TLS handshakes a second fail: {{ $labels.reason }}"
- name: quorate-operation
  rules:
    - alert: QuorateCertificateEnds
      expr: >-
        (quorate_tls_certificate_expiry_timestamp_seconds{SELF} > 0) - time() < 14 * 86400
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: "A certificate of {{ $labels.pod }} ends within 14 days"
        description: "Then clients, administrators or other nodes cannot connect to it."
    - alert: QuorateCertificateEndsSoon
      expr: >-
        (quorate_tls_certificate_expiry_timestamp_seconds{SELF} > 0) - time() < 3 * 86400
      for: 10m
      labels: {severity: critical}
      annotations:
        summary: "A certificate of {{ $labels.pod }} ends within 3 days"
        description: "Then clients, administrators or other nodes cannot connect to it."
    - alert: QuorateReloadFailed
      expr: >-
        increase(quorate_config_reload_total{SELF,result="failed"}[1h]) > 0
      labels: {severity: warning}
      annotations:
        summary: "{{ $labels.pod }} did not take up its new configuration or certificates"
        description: "It goes on with the old ones."
    - alert: QuorateErrorsLogged
      expr: >-
        increase(quorate_log_messages_total{SELF,level="error"}[10m]) > 0
      labels: {severity: warning}
      annotations:
        summary: "{{ $labels.pod }} logged errors"
        description: "An error is something that somebody has to act on."
