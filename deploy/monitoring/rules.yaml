groups:
- name: quorate-availability
  rules:
  - alert: QuorateNodeDown
    annotations:
      description: The others carry on while they are a majority. Nothing acknowledged is lost.
      summary: Node {{ $labels.pod }} is down
    expr: up{namespace="quorate",job="quorate-nodes"} == 0
    for: 2m
    labels:
      severity: warning
  - alert: QuorateQuorumAtRisk
    annotations:
      summary: One more lost node stops some shards
    expr: count(quorate_raft_spare_voters{namespace="quorate",job="quorate-nodes"} == 0 and on (pod) quorate_peers{namespace="quorate",job="quorate-nodes",state="down"}
      > 0)
    for: 10m
    labels:
      severity: critical
  - alert: QuorateNoMajority
    annotations:
      description: Publishes of QoS 1 and 2, durable sessions and retained messages are refused until
        a majority runs.
      summary: A majority of the nodes is down or cut off
    expr: count(up{namespace="quorate",job="quorate-nodes"} == 1) < 2 or absent(up{namespace="quorate",job="quorate-nodes"}
      == 1) or min(quorate_cluster_view_stale{namespace="quorate",job="quorate-nodes"}) == 1
    for: 1m
    labels:
      severity: critical
  - alert: QuorateNodeNotReady
    annotations:
      description: Its clients are on other nodes.
      summary: Node {{ $labels.pod }} runs and does not serve
    expr: quorate_ready{namespace="quorate",job="quorate-nodes"} == 0
    for: 5m
    labels:
      severity: warning
  - alert: QuorateDrainStuck
    annotations:
      summary: Node {{ $labels.pod }} does not get rid of its work
    expr: quorate_drain_remaining_leaders{namespace="quorate",job="quorate-nodes"} + quorate_drain_remaining_sessions{namespace="quorate",job="quorate-nodes"}
      > 0 or on (pod) quorate_drain_state{namespace="quorate",job="quorate-nodes",state="leaving"} ==
      1
    for: 30m
    labels:
      severity: warning
  - alert: QuorateBudgetBlocks
    annotations:
      summary: No host with a node can be drained
    expr: kube_poddisruptionbudget_status_pod_disruptions_allowed{namespace="quorate",poddisruptionbudget="quorate"}
      == 0
    for: 30m
    labels:
      severity: warning
  - alert: QuorateRestarts
    annotations:
      summary: Node {{ $labels.pod }} started {{ $value }} times in half an hour
    expr: changes(process_start_time_seconds{namespace="quorate",job="quorate-nodes"}[30m]) > 2
    labels:
      severity: warning
  - alert: QuorateRejoins
    annotations:
      summary: Node {{ $labels.pod }} is fenced again and again, and drops its clients each time
    expr: increase(quorate_node_rejoins_total{namespace="quorate",job="quorate-nodes"}[30m]) > 2
    labels:
      severity: warning
  - alert: QuorateConfigurationsDiffer
    annotations:
      summary: The nodes run {{ $value }} configurations
    expr: count(count_values("hash", quorate_config_hash{namespace="quorate",job="quorate-nodes"})) >
      1
    for: 30m
    labels:
      severity: warning
  - alert: QuorateVersionsDiffer
    annotations:
      description: An upgrade has not finished.
      summary: The nodes run {{ $value }} versions
    expr: count(count by (version) (quorate_build_info{namespace="quorate",job="quorate-nodes"})) > 1
    for: 30m
    labels:
      severity: warning
- name: quorate-consensus
  rules:
  - alert: QuorateShardsWithoutLeader
    annotations:
      description: Clients of these shards are refused or wait. Compared with the median of the last day.
      summary: Some shards have no leader
    expr: min(quorate_raft_leaderless_groups{namespace="quorate",job="quorate-nodes"}) > 0 or sum(quorate_raft_groups{namespace="quorate",job="quorate-nodes",role="leader"})
      < quantile_over_time(0.5, sum(quorate_raft_groups{namespace="quorate",job="quorate-nodes",role="leader"})[1d:5m])
    for: 1m
    labels:
      severity: critical
  - alert: QuorateReplicasMissing
    annotations:
      description: A member is unreachable, perhaps one that has no pod, or new replicas are not being
        built.
      summary: '{{ $value }} groups have fewer replicas than they should'
    expr: min(quorate_raft_under_replicated_groups{namespace="quorate",job="quorate-nodes"}) > 0
    for: 30m
    labels:
      severity: warning
  - alert: QuorateLeadersFlap
    annotations:
      description: Each change delays acknowledgements by up to seconds.
      summary: Shards change their leaders again and again
    expr: sum by (namespace, pod) (increase(quorate_raft_leader_changes_total{namespace="quorate",job="quorate-nodes"}[30m]))
      > 5 * sum by (namespace, pod) (quorate_raft_groups{namespace="quorate",job="quorate-nodes"})
    for: 5m
    labels:
      severity: warning
  - alert: QuorateReplicaStopped
    annotations:
      description: They were damaged, or differ from their leader. Their shards bear one failure less.
      summary: '{{ $value }} replicas of {{ $labels.pod }} take no part'
    expr: quorate_raft_replicas_stopped{namespace="quorate",job="quorate-nodes"} > 0
    for: 1m
    labels:
      severity: critical
  - alert: QuorateStatesDiffer
    annotations:
      description: One that a majority outvotes was stopped. Where two voters differ both go on.
      summary: A replica differs from others, says {{ $labels.pod }}
    expr: increase(quorate_raft_state_checks_total{namespace="quorate",job="quorate-nodes",result="failed"}[1h])
      > 0
    labels:
      severity: critical
  - alert: QuorateUnreplicated
    annotations:
      description: This cannot happen while disks keep what they have said to hold.
      summary: '{{ $labels.pod }} may have acknowledged {{ $value }} entries that no majority holds'
    expr: quorate_raft_unreplicated{namespace="quorate",job="quorate-nodes"} > 0
    for: 1m
    labels:
      severity: critical
  - alert: QuorateFollowersBehind
    annotations:
      description: Its shard bears one failure less until it has caught up.
      summary: A replica is {{ $value | humanize }} entries behind its leader on {{ $labels.pod }}
    expr: quorate_raft_follower_lag{namespace="quorate",job="quorate-nodes"} > 100000
    for: 10m
    labels:
      severity: warning
  - alert: QuorateSnapshotsFail
    annotations:
      summary: '{{ $labels.pod }} does not get the snapshots that it needs'
    expr: increase(quorate_raft_snapshot_total{namespace="quorate",job="quorate-nodes",result="failed"}[30m])
      > 3 unless on (pod) increase(quorate_raft_snapshot_total{namespace="quorate",job="quorate-nodes",result="ok"}[30m])
      > 0
    for: 5m
    labels:
      severity: warning
  - alert: QuorateProposalsFail
    annotations:
      summary: '{{ $labels.pod }} cannot commit {{ $value | humanize }} entries a second'
    expr: rate(quorate_raft_proposals_failed_total{namespace="quorate",job="quorate-nodes"}[5m]) > 1
    for: 5m
    labels:
      severity: warning
  - alert: QuorateSlowCommit
    annotations:
      description: Acknowledgements take at least as long.
      summary: One commit in a hundred of {{ $labels.pod }} takes more than {{ $value | humanizeDuration
        }}
    expr: histogram_quantile(0.99, sum by (namespace, pod, le) (rate(quorate_raft_commit_seconds_bucket{namespace="quorate",job="quorate-nodes"}[5m])))
      > 0.25
    for: 10m
    labels:
      severity: warning
- name: quorate-storage
  rules:
  - alert: QuorateSlowDisk
    annotations:
      summary: One sync in a hundred of {{ $labels.pod }} takes more than {{ $value | humanizeDuration
        }}
    expr: histogram_quantile(0.99, sum by (namespace, pod, le) (rate(quorate_raft_fsync_seconds_bucket{namespace="quorate",job="quorate-nodes"}[5m])))
      > 0.1
    for: 10m
    labels:
      severity: warning
  - alert: QuorateStorageErrors
    annotations:
      summary: The storage of {{ $labels.pod }} failed to {{ $labels.op }}
    expr: sum by (namespace, pod, op) (increase(quorate_storage_errors_total{namespace="quorate",job="quorate-nodes"}[15m]))
      > 0
    labels:
      severity: critical
  - alert: QuorateCorruption
    annotations:
      description: They are not served.
      summary: '{{ $labels.pod }} read records that fail their checksum'
    expr: increase(quorate_corruption_detected_total{namespace="quorate",job="quorate-nodes"}[1h]) > 0
    labels:
      severity: critical
  - alert: QuorateDiskFilling
    annotations:
      description: At 10 % what grows the data is refused.
      summary: '{{ $value | humanizePercentage }} of the disk of {{ $labels.pod }} are free'
    expr: quorate_disk_free_bytes{namespace="quorate",job="quorate-nodes"} / (quorate_disk_free_bytes{namespace="quorate",job="quorate-nodes"}
      + quorate_disk_used_bytes{namespace="quorate",job="quorate-nodes"}) < 0.2
    for: 10m
    labels:
      severity: warning
  - alert: QuorateDiskFull
    annotations:
      description: Publishes that would be stored, new durable sessions and retained messages are refused
        (0x97).
      summary: The disk of {{ $labels.pod }} is full
    expr: quorate_disk_free_bytes{namespace="quorate",job="quorate-nodes"} / (quorate_disk_free_bytes{namespace="quorate",job="quorate-nodes"}
      + quorate_disk_used_bytes{namespace="quorate",job="quorate-nodes"}) < 0.1
    for: 1m
    labels:
      severity: critical
  - alert: QuorateDiskFullTomorrow
    annotations:
      summary: The disk of {{ $labels.pod }} is full within a day, if it goes on like this
    expr: predict_linear(quorate_disk_free_bytes{namespace="quorate",job="quorate-nodes"}[6h], 86400)
      < 0 and on (namespace, pod) time() - process_start_time_seconds{namespace="quorate",job="quorate-nodes"}
      > 21600
    for: 1h
    labels:
      severity: warning
  - alert: QuorateAppendsRefused
    annotations:
      description: Its disk is above `storage.disk_stop`; its shards bear one failure less.
      summary: '{{ $labels.pod }} does not store what its leaders send'
    expr: increase(quorate_raft_appends_refused_total{namespace="quorate",job="quorate-nodes"}[5m]) >
      0
    labels:
      severity: critical
- name: quorate-resources
  rules:
  - alert: QuorateMemoryHigh
    annotations:
      description: At 70 % publishers are made to wait.
      summary: '{{ $labels.pod }} uses {{ $value | humanizePercentage }} of its memory limit'
    expr: process_resident_memory_bytes{namespace="quorate",job="quorate-nodes"} / (quorate_memory_limit_bytes{namespace="quorate",job="quorate-nodes"}
      > 0) > 0.65
    for: 15m
    labels:
      severity: warning
  - alert: QuorateOverload
    annotations:
      description: 'Level {{ $value }}: 1 publishers wait, 2 connects are refused, 3 buffers are closed.'
      summary: '{{ $labels.pod }} makes publishers wait'
    expr: quorate_overload_level{namespace="quorate",job="quorate-nodes"} >= 1
    for: 5m
    labels:
      severity: warning
  - alert: QuorateRefusesConnects
    annotations:
      description: Its memory is used up.
      summary: '{{ $labels.pod }} refuses new clients'
    expr: quorate_overload_level{namespace="quorate",job="quorate-nodes"} >= 2
    labels:
      severity: critical
  - alert: QuorateFileDescriptors
    annotations:
      description: At the end of them no client is accepted.
      summary: '{{ $labels.pod }} uses {{ $value | humanizePercentage }} of its file descriptors'
    expr: process_open_fds{namespace="quorate",job="quorate-nodes"} / process_max_fds{namespace="quorate",job="quorate-nodes"}
      > 0.8
    for: 10m
    labels:
      severity: warning
  - alert: QuorateConnectionLimit
    annotations:
      summary: '{{ $labels.pod }} has {{ $value | humanizePercentage }} of the connections it may have'
    expr: sum by (namespace, pod) (quorate_sockets{namespace="quorate",job="quorate-nodes"}) / on (namespace,
      pod) quorate_connection_limit{namespace="quorate",job="quorate-nodes"} > 0.85
    for: 10m
    labels:
      severity: warning
  - alert: QuorateLoopsLate
    annotations:
      description: Every client of the node feels it.
      summary: The front-end of {{ $labels.pod }} is {{ $value | humanizeDuration }} late
    expr: histogram_quantile(0.99, sum by (namespace, pod, le) (rate(quorate_event_loop_delay_seconds_bucket{namespace="quorate",job="quorate-nodes"}[5m])))
      > 0.1
    for: 10m
    labels:
      severity: warning
- name: quorate-links
  rules:
  - alert: QuorateLinksMissing
    annotations:
      summary: '{{ $labels.pod }} does not reach every other node'
    expr: sum by (namespace, pod) (quorate_link_streams_out{namespace="quorate",job="quorate-nodes",class="consensus"})
      < on (namespace) group_left () count by (namespace) (up{namespace="quorate",job="quorate-nodes"}
      == 1) - 1
    for: 2m
    labels:
      severity: warning
  - alert: QuorateLinksRefused
    annotations:
      description: A node with a wrong certificate or of another cluster, or somebody who is no node.
      summary: '{{ $labels.pod }} refuses greetings: {{ $labels.reason }}'
    expr: sum by (namespace, pod, reason) (increase(quorate_link_refused_total{namespace="quorate",job="quorate-nodes"}[3m]))
      > 0
    for: 5m
    labels:
      severity: warning
  - alert: QuorateClocksDiffer
    annotations:
      summary: The clock of {{ $labels.pod }} is {{ $value }} s from that of another node
    expr: max by (namespace, pod) (abs(quorate_clock_skew_seconds{namespace="quorate",job="quorate-nodes"}))
      > 0.5
    for: 5m
    labels:
      severity: warning
  - alert: QuorateLinksSlow
    annotations:
      summary: A round trip from {{ $labels.pod }} takes {{ $value | humanizeDuration }}
    expr: histogram_quantile(0.99, sum by (namespace, pod, le) (rate(quorate_link_rtt_seconds_bucket{namespace="quorate",job="quorate-nodes",class="consensus"}[5m])))
      > 0.1
    for: 10m
    labels:
      severity: warning
- name: quorate-messages
  rules:
  - alert: QuorateMessagesWaitLong
    annotations:
      summary: A message has waited for its subscriber for more than a day
    expr: max by (namespace) (quorate_oldest_queued_age_seconds{namespace="quorate",job="quorate-nodes"})
      > 86400
    for: 10m
    labels:
      severity: warning
  - alert: QuorateMessagesDropped
    annotations:
      description: A queue reached its limit. Its session is offline, was evicted, or has a policy other
        than pace.
      summary: '{{ $value | humanize }} stored messages were dropped: {{ $labels.reason }}'
    expr: sum by (namespace, reason) (increase(quorate_publish_dropped_total{namespace="quorate",job="quorate-nodes",reason=~"queue_messages|queue_bytes|outbox_full"}[10m]))
      > 0
    labels:
      severity: warning
  - alert: QuoratePublishersPaced
    annotations:
      description: Acknowledgements are delayed. The subscriber is evicted if its queue keeps growing.
      summary: A slow subscriber has been pacing publishers for 15 minutes
    expr: sum by (namespace) (rate(quorate_publish_paced_total{namespace="quorate",job="quorate-nodes"}[5m]))
      > 0
    for: 15m
    labels:
      severity: warning
  - alert: QuorateSubscriberEvicted
    annotations:
      description: They have lost messages. The log names each client and the limit.
      summary: Subscribers were disconnected because their queues were full
    expr: sum by (namespace) (increase(quorate_evictions_total{namespace="quorate",job="quorate-nodes"}[10m]))
      > 0
    labels:
      severity: warning
  - alert: QuorateQueueBudgetHigh
    annotations:
      description: Above the budget the largest queues are trimmed or their clients are evicted.
      summary: Queues use {{ $value | humanizePercentage }} of the {{ $labels.budget }} budget of {{ $labels.pod
        }}
    expr: quorate_queue_budget_used_bytes{namespace="quorate",job="quorate-nodes"} / (quorate_queue_budget_limit_bytes{namespace="quorate",job="quorate-nodes"}
      > 0) > 0.8
    for: 5m
    labels:
      severity: warning
  - alert: QuorateQueueBudgetDrops
    annotations:
      description: A node has no room for the queues, although they may be within their own limits.
      summary: '{{ $value | humanize }} messages were dropped or refused to keep a queue budget'
    expr: sum by (namespace) (increase(quorate_publish_dropped_total{namespace="quorate",job="quorate-nodes",reason="queue_budget"}[10m]))
      > 0
    labels:
      severity: critical
  - alert: QuorateSessionsAbandoned
    annotations:
      description: Sessions do not expire by default, and their queues count against the budgets.
      summary: A session has been offline for {{ $value | humanizeDuration }}
    expr: max by (namespace) (quorate_oldest_offline_session_age_seconds{namespace="quorate",job="quorate-nodes"})
      > 30 * 86400
    for: 1h
    labels:
      severity: warning
  - alert: QuoratePublishesUnanswered
    annotations:
      description: Publishers are told 0x97 and have to send again.
      summary: Publishes find no quorum in time
    expr: sum by (namespace, reason) (increase(quorate_publish_dropped_total{namespace="quorate",job="quorate-nodes",reason=~"no_quorum|publish_timeout"}[5m]))
      > 0
    for: 2m
    labels:
      severity: critical
  - alert: QuorateAcksSlowFast
    annotations:
      description: At this rate a month's allowance of 1 % is used up in two days.
      summary: '{{ $value | humanizePercentage }} of the publishes are acknowledged later than 250 ms'
    expr: (1 - sum by (namespace) (rate(quorate_publish_ack_seconds_bucket{namespace="quorate",job="quorate-nodes",le="0.25"}[5m]))
      / sum by (namespace) (rate(quorate_publish_ack_seconds_count{namespace="quorate",job="quorate-nodes"}[5m])))
      > 0.144 and (1 - sum by (namespace) (rate(quorate_publish_ack_seconds_bucket{namespace="quorate",job="quorate-nodes",le="0.25"}[1h]))
      / sum by (namespace) (rate(quorate_publish_ack_seconds_count{namespace="quorate",job="quorate-nodes"}[1h])))
      > 0.144
    for: 2m
    labels:
      severity: critical
  - alert: QuorateAcksSlow
    annotations:
      summary: More than 1 % of the publishes are acknowledged later than 250 ms, for days
    expr: (1 - sum by (namespace) (rate(quorate_publish_ack_seconds_bucket{namespace="quorate",job="quorate-nodes",le="0.25"}[6h]))
      / sum by (namespace) (rate(quorate_publish_ack_seconds_count{namespace="quorate",job="quorate-nodes"}[6h])))
      > 0.01 and (1 - sum by (namespace) (rate(quorate_publish_ack_seconds_bucket{namespace="quorate",job="quorate-nodes",le="0.25"}[3d]))
      / sum by (namespace) (rate(quorate_publish_ack_seconds_count{namespace="quorate",job="quorate-nodes"}[3d])))
      > 0.01
    for: 1h
    labels:
      severity: warning
- name: quorate-clients
  rules:
  - alert: QuorateLoginsFail
    annotations:
      description: A fleet with old credentials, or somebody who guesses.
      summary: '{{ $value | humanize }} logins a second are refused'
    expr: sum by (namespace) (rate(quorate_auth_total{namespace="quorate",job="quorate-nodes",result="refused"}[5m]))
      > 5
    for: 10m
    labels:
      severity: warning
  - alert: QuorateClientsReconnect
    annotations:
      summary: '{{ $value | humanizePercentage }} of the clients connect anew each second'
    expr: sum by (namespace) (rate(quorate_connects_total{namespace="quorate",job="quorate-nodes",result="accepted"}[5m]))
      / sum by (namespace) (quorate_connections{namespace="quorate",job="quorate-nodes"}) > 0.1 and sum
      by (namespace) (quorate_connections{namespace="quorate",job="quorate-nodes"}) > 100
    for: 10m
    labels:
      severity: warning
  - alert: QuorateTlsFails
    annotations:
      summary: '{{ $value | humanize }} TLS handshakes a second fail: {{ $labels.reason }}'
    expr: sum by (namespace, reason) (rate(quorate_tls_handshake_failures_total{namespace="quorate",job="quorate-nodes",reason=~"protocol|certificate"}[10m]))
      > 1
    for: 10m
    labels:
      severity: warning
- name: quorate-operation
  rules:
  - alert: QuorateCertificateEnds
    annotations:
      description: Then clients, administrators or other nodes cannot connect to it.
      summary: A certificate of {{ $labels.pod }} ends within 14 days
    expr: (quorate_tls_certificate_expiry_timestamp_seconds{namespace="quorate",job="quorate-nodes"} >
      0) - time() < 14 * 86400
    for: 10m
    labels:
      severity: warning
  - alert: QuorateCertificateEndsSoon
    annotations:
      description: Then clients, administrators or other nodes cannot connect to it.
      summary: A certificate of {{ $labels.pod }} ends within 3 days
    expr: (quorate_tls_certificate_expiry_timestamp_seconds{namespace="quorate",job="quorate-nodes"} >
      0) - time() < 3 * 86400
    for: 10m
    labels:
      severity: critical
  - alert: QuorateReloadFailed
    annotations:
      description: It goes on with the old ones.
      summary: '{{ $labels.pod }} did not take up its new configuration or certificates'
    expr: increase(quorate_config_reload_total{namespace="quorate",job="quorate-nodes",result="failed"}[1h])
      > 0
    labels:
      severity: warning
  - alert: QuorateErrorsLogged
    annotations:
      description: An error is something that somebody has to act on.
      summary: '{{ $labels.pod }} logged errors'
    expr: increase(quorate_log_messages_total{namespace="quorate",job="quorate-nodes",level="error"}[10m])
      > 0
    labels:
      severity: warning
