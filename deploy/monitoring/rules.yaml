groups:
- name: quorate-availability
  rules:
  - alert: QuorateNodeDown
    annotations:
      description: Prometheus cannot scrape it. The cluster keeps serving while a majority of the nodes
        is up.
      summary: Node {{ $labels.pod }} is down
    expr: up{namespace="quorate",job="quorate-nodes"} == 0
    for: 2m
    labels:
      severity: warning
  - alert: QuorateQuorumAtRisk
    annotations:
      description: A node is down. Do not restart or drain another one until it is back.
      summary: One more node failure will stop some shards
    expr: count(quorate_raft_spare_voters{namespace="quorate",job="quorate-nodes"} == 0 and on (pod) quorate_peers{namespace="quorate",job="quorate-nodes",state="down"}
      > 0)
    for: 10m
    labels:
      severity: critical
  - alert: QuorateNoMajority
    annotations:
      description: QoS 1 and 2 publishes, durable sessions and retained messages are refused until a majority
        is back.
      summary: A majority of the nodes is down or partitioned
    expr: count(up{namespace="quorate",job="quorate-nodes"} == 1) < 2 or absent(up{namespace="quorate",job="quorate-nodes"}
      == 1) or min(quorate_cluster_view_stale{namespace="quorate",job="quorate-nodes"}) == 1
    for: 1m
    labels:
      severity: critical
  - alert: QuorateNodeNotReady
    annotations:
      description: The Service sends it no clients. Run quoratectl cluster status on it for the reason.
      summary: Node {{ $labels.pod }} is running but not ready
    expr: quorate_ready{namespace="quorate",job="quorate-nodes"} == 0
    for: 5m
    labels:
      severity: warning
  - alert: QuorateDrainStuck
    annotations:
      description: It still has leaders, clients or replicas. Check that other nodes can take them.
      summary: Node {{ $labels.pod }} has not finished draining after 30 minutes
    expr: quorate_drain_remaining_leaders{namespace="quorate",job="quorate-nodes"} + quorate_drain_remaining_sessions{namespace="quorate",job="quorate-nodes"}
      > 0 or on (pod) quorate_drain_state{namespace="quorate",job="quorate-nodes",state="leaving"} ==
      1
    for: 30m
    labels:
      severity: warning
  - alert: QuorateBudgetBlocks
    annotations:
      description: A pod is not ready, so kubectl drain cannot evict any Quorate pod.
      summary: The PodDisruptionBudget has blocked evictions for 30 minutes
    expr: kube_poddisruptionbudget_status_pod_disruptions_allowed{namespace="quorate",poddisruptionbudget="quorate"}
      == 0
    for: 30m
    labels:
      severity: warning
  - alert: QuorateRestarts
    annotations:
      description: Check the exit code and the log of the previous container.
      summary: Node {{ $labels.pod }} restarted {{ $value }} times in 30 minutes
    expr: changes(process_start_time_seconds{namespace="quorate",job="quorate-nodes"}[30m]) > 2
    labels:
      severity: warning
  - alert: QuorateRejoins
    annotations:
      description: It disconnects its clients each time. Check for CPU throttling and packet loss.
      summary: Node {{ $labels.pod }} is being fenced repeatedly
    expr: increase(quorate_node_rejoins_total{namespace="quorate",job="quorate-nodes"}[30m]) > 2
    labels:
      severity: warning
  - alert: QuorateConfigurationsDiffer
    annotations:
      description: A rollout has stalled or a reload failed. Run quoratectl config diff.
      summary: The nodes run {{ $value }} different configurations
    expr: count(count_values("hash", quorate_config_hash{namespace="quorate",job="quorate-nodes"})) >
      1
    for: 30m
    labels:
      severity: warning
  - alert: QuorateVersionsDiffer
    annotations:
      description: An upgrade has not finished after 30 minutes.
      summary: The nodes run {{ $value }} different versions
    expr: count(count by (version) (quorate_build_info{namespace="quorate",job="quorate-nodes"})) > 1
    for: 30m
    labels:
      severity: warning
- name: quorate-consensus
  rules:
  - alert: QuorateShardsWithoutLeader
    annotations:
      description: Requests for these shards wait or are refused. Nodes report leaderless groups, or there
        are fewer leaders than the median of the last day.
      summary: Some shards have no leader
    expr: min(quorate_raft_leaderless_groups{namespace="quorate",job="quorate-nodes"}) > 0 or sum(quorate_raft_groups{namespace="quorate",job="quorate-nodes",role="leader"})
      < quantile_over_time(0.5, sum(quorate_raft_groups{namespace="quorate",job="quorate-nodes",role="leader"})[1d:5m])
    for: 1m
    labels:
      severity: critical
  - alert: QuorateReplicasMissing
    annotations:
      description: A member is unreachable or has no pod, or new replicas are not being built.
      summary: '{{ $value }} Raft groups are under-replicated'
    expr: min(quorate_raft_under_replicated_groups{namespace="quorate",job="quorate-nodes"}) > 0
    for: 30m
    labels:
      severity: warning
  - alert: QuorateLeadersFlap
    annotations:
      description: Each change can delay acknowledgements by seconds. Look for a slow node.
      summary: Shard leaders are changing repeatedly
    expr: sum by (namespace, pod) (increase(quorate_raft_leader_changes_total{namespace="quorate",job="quorate-nodes"}[30m]))
      > 5 * sum by (namespace, pod) (quorate_raft_groups{namespace="quorate",job="quorate-nodes"})
    for: 5m
    labels:
      severity: warning
  - alert: QuorateReplicaStopped
    annotations:
      description: They are damaged or differ from the other replicas. Their shards tolerate one failure
        fewer.
      summary: '{{ $value }} replicas on {{ $labels.pod }} have stopped'
    expr: quorate_raft_replicas_stopped{namespace="quorate",job="quorate-nodes"} > 0
    for: 1m
    labels:
      severity: critical
  - alert: QuorateStatesDiffer
    annotations:
      description: A replica that differs from the majority is stopped. If only two voters are available,
        both keep running.
      summary: Node {{ $labels.pod }} found replicas with different state
    expr: increase(quorate_raft_state_checks_total{namespace="quorate",job="quorate-nodes",result="failed"}[1h])
      > 0
    labels:
      severity: critical
  - alert: QuorateUnreplicated
    annotations:
      description: The cause is a bug or a disk that lost synced data. Save the logs of all nodes.
      summary: Node {{ $labels.pod }} may have acknowledged {{ $value }} entries that no majority holds
    expr: quorate_raft_unreplicated{namespace="quorate",job="quorate-nodes"} > 0
    for: 1m
    labels:
      severity: critical
  - alert: QuorateFollowersBehind
    annotations:
      description: Its shard tolerates one failure fewer until it catches up.
      summary: A replica is {{ $value | humanize }} entries behind its leader on {{ $labels.pod }}
    expr: quorate_raft_follower_lag{namespace="quorate",job="quorate-nodes"} > 100000
    for: 10m
    labels:
      severity: warning
  - alert: QuorateSnapshotsFail
    annotations:
      description: Its replicas cannot catch up. Check its disk space and links.
      summary: Snapshot transfers to {{ $labels.pod }} keep failing
    expr: increase(quorate_raft_snapshot_total{namespace="quorate",job="quorate-nodes",result="failed"}[30m])
      > 3 unless on (pod) increase(quorate_raft_snapshot_total{namespace="quorate",job="quorate-nodes",result="ok"}[30m])
      > 0
    for: 5m
    labels:
      severity: warning
  - alert: QuorateProposalsFail
    annotations:
      description: The node may be partitioned or losing its leadership repeatedly.
      summary: '{{ $value | humanize }} Raft proposals a second fail on {{ $labels.pod }}'
    expr: rate(quorate_raft_proposals_failed_total{namespace="quorate",job="quorate-nodes"}[5m]) > 1
    for: 5m
    labels:
      severity: warning
  - alert: QuorateSlowCommit
    annotations:
      description: Acknowledgements take at least as long. Check the fsync and round-trip times.
      summary: The p99 commit latency on {{ $labels.pod }} is {{ $value | humanizeDuration }}
    expr: histogram_quantile(0.99, sum by (namespace, pod, le) (rate(quorate_raft_commit_seconds_bucket{namespace="quorate",job="quorate-nodes"}[5m])))
      > 0.25
    for: 10m
    labels:
      severity: warning
- name: quorate-storage
  rules:
  - alert: QuorateSlowDisk
    annotations:
      description: The slow disk delays commits and acknowledgements.
      summary: The p99 fsync time on {{ $labels.pod }} is {{ $value | humanizeDuration }}
    expr: histogram_quantile(0.99, sum by (namespace, pod, le) (rate(quorate_raft_fsync_seconds_bucket{namespace="quorate",job="quorate-nodes"}[5m])))
      > 0.1
    for: 10m
    labels:
      severity: warning
  - alert: QuorateStorageErrors
    annotations:
      description: The log has the file system error. The node exits after a failed write or sync.
      summary: 'A storage operation failed on {{ $labels.pod }}: {{ $labels.op }}'
    expr: sum by (namespace, pod, op) (increase(quorate_storage_errors_total{namespace="quorate",job="quorate-nodes"}[15m]))
      > 0
    labels:
      severity: critical
  - alert: QuorateCorruption
    annotations:
      description: The corrupted records are not served. Replace the volume.
      summary: Node {{ $labels.pod }} read records with a wrong checksum
    expr: increase(quorate_corruption_detected_total{namespace="quorate",job="quorate-nodes"}[1h]) > 0
    labels:
      severity: critical
  - alert: QuorateDiskFilling
    annotations:
      description: Below 10 %, writes that add data are refused.
      summary: Only {{ $value | humanizePercentage }} of the disk on {{ $labels.pod }} is free
    expr: quorate_disk_free_bytes{namespace="quorate",job="quorate-nodes"} / (quorate_disk_free_bytes{namespace="quorate",job="quorate-nodes"}
      + quorate_disk_used_bytes{namespace="quorate",job="quorate-nodes"}) < 0.2
    for: 10m
    labels:
      severity: warning
  - alert: QuorateDiskFull
    annotations:
      description: Publishes that must be stored, new durable sessions and retained messages are refused
        (0x97, Quota exceeded).
      summary: The disk on {{ $labels.pod }} is more than 90 % full
    expr: quorate_disk_free_bytes{namespace="quorate",job="quorate-nodes"} / (quorate_disk_free_bytes{namespace="quorate",job="quorate-nodes"}
      + quorate_disk_used_bytes{namespace="quorate",job="quorate-nodes"}) < 0.1
    for: 1m
    labels:
      severity: critical
  - alert: QuorateDiskFullTomorrow
    annotations:
      description: The forecast is based on the last 6 hours. Look for growing queues.
      summary: The disk on {{ $labels.pod }} will be full within 24 hours
    expr: predict_linear(quorate_disk_free_bytes{namespace="quorate",job="quorate-nodes"}[6h], 86400)
      < 0 and on (namespace, pod) time() - process_start_time_seconds{namespace="quorate",job="quorate-nodes"}
      > 21600
    for: 1h
    labels:
      severity: warning
  - alert: QuorateAppendsRefused
    annotations:
      description: Disk usage is above storage.disk_stop. Its shards tolerate one failure fewer.
      summary: Node {{ $labels.pod }} refuses Raft entries because its disk is full
    expr: increase(quorate_raft_appends_refused_total{namespace="quorate",job="quorate-nodes"}[5m]) >
      0
    labels:
      severity: critical
- name: quorate-resources
  rules:
  - alert: QuorateMemoryHigh
    annotations:
      description: At 70 % the node pauses publishers.
      summary: Node {{ $labels.pod }} uses {{ $value | humanizePercentage }} of its memory limit
    expr: process_resident_memory_bytes{namespace="quorate",job="quorate-nodes"} / (quorate_memory_limit_bytes{namespace="quorate",job="quorate-nodes"}
      > 0) > 0.65
    for: 15m
    labels:
      severity: warning
  - alert: QuorateOverload
    annotations:
      description: The overload level is {{ $value }}. Level 1 pauses publishers, 2 refuses connections,
        and 3 disconnects the clients with the largest buffers.
      summary: Node {{ $labels.pod }} is short of memory and is pausing publishers
    expr: quorate_overload_level{namespace="quorate",job="quorate-nodes"} >= 1
    for: 5m
    labels:
      severity: warning
  - alert: QuorateRefusesConnects
    annotations:
      description: It uses more than 80 % of its memory limit.
      summary: Node {{ $labels.pod }} refuses new connections
    expr: quorate_overload_level{namespace="quorate",job="quorate-nodes"} >= 2
    labels:
      severity: critical
  - alert: QuorateFileDescriptors
    annotations:
      description: It cannot accept connections once they run out.
      summary: Node {{ $labels.pod }} uses {{ $value | humanizePercentage }} of its file descriptors
    expr: process_open_fds{namespace="quorate",job="quorate-nodes"} / process_max_fds{namespace="quorate",job="quorate-nodes"}
      > 0.8
    for: 10m
    labels:
      severity: warning
  - alert: QuorateConnectionLimit
    annotations:
      description: At the limit it closes new connections.
      summary: Node {{ $labels.pod }} is at {{ $value | humanizePercentage }} of its connection limit
    expr: sum by (namespace, pod) (quorate_sockets{namespace="quorate",job="quorate-nodes"}) / on (namespace,
      pod) quorate_connection_limit{namespace="quorate",job="quorate-nodes"} > 0.85
    for: 10m
    labels:
      severity: warning
  - alert: QuorateLoopsLate
    annotations:
      description: The node has too little CPU time, which delays all its clients.
      summary: The p99 event loop delay on {{ $labels.pod }} is {{ $value | humanizeDuration }}
    expr: histogram_quantile(0.99, sum by (namespace, pod, le) (rate(quorate_event_loop_delay_seconds_bucket{namespace="quorate",job="quorate-nodes"}[5m])))
      > 0.1
    for: 10m
    labels:
      severity: warning
- name: quorate-links
  rules:
  - alert: QuorateLinksMissing
    annotations:
      description: Check DNS, network policies and the link certificates.
      summary: Node {{ $labels.pod }} cannot reach all other nodes
    expr: sum by (namespace, pod) (quorate_link_streams_out{namespace="quorate",job="quorate-nodes",class="consensus"})
      < on (namespace) group_left () count by (namespace) (up{namespace="quorate",job="quorate-nodes"}
      == 1) - 1
    for: 2m
    labels:
      severity: warning
  - alert: QuorateLinksRefused
    annotations:
      description: The peer has a wrong certificate, belongs to another cluster, or is not a node.
      summary: 'Node {{ $labels.pod }} refuses link handshakes: {{ $labels.reason }}'
    expr: sum by (namespace, pod, reason) (increase(quorate_link_refused_total{namespace="quorate",job="quorate-nodes"}[3m]))
      > 0
    for: 5m
    labels:
      severity: warning
  - alert: QuorateClocksDiffer
    annotations:
      description: This affects the expiry of tokens, bans and certificates. Check NTP.
      summary: The clock on {{ $labels.pod }} differs from another node's by {{ $value }} s
    expr: max by (namespace, pod) (abs(quorate_clock_skew_seconds{namespace="quorate",job="quorate-nodes"}))
      > 0.5
    for: 5m
    labels:
      severity: warning
  - alert: QuorateLinksSlow
    annotations:
      description: Slow links delay every commit.
      summary: The p99 round-trip time from {{ $labels.pod }} to its peers is {{ $value | humanizeDuration
        }}
    expr: histogram_quantile(0.99, sum by (namespace, pod, le) (rate(quorate_link_rtt_seconds_bucket{namespace="quorate",job="quorate-nodes",class="consensus"}[5m])))
      > 0.1
    for: 10m
    labels:
      severity: warning
- name: quorate-messages
  rules:
  - alert: QuorateMessagesWaitLong
    annotations:
      description: Its durable session is offline, or the client does not acknowledge.
      summary: A message has been queued for more than a day
    expr: max by (namespace) (quorate_oldest_queued_age_seconds{namespace="quorate",job="quorate-nodes"})
      > 86400
    for: 10m
    labels:
      severity: warning
  - alert: QuorateMessagesDropped
    annotations:
      description: A queue reached its limit. Its session is offline, was evicted, or has a policy other
        than pace.
      summary: '{{ $value | humanize }} queued messages were dropped: {{ $labels.reason }}'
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
      description: A node has no space for its queues, even if each is within its own limit.
      summary: '{{ $value | humanize }} messages were dropped or refused because a queue budget was exceeded'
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
      description: They are not acknowledged as successful, and the publishers must send them again.
      summary: Publishes are failing for lack of a quorum or by timeout
    expr: sum by (namespace, reason) (increase(quorate_publish_dropped_total{namespace="quorate",job="quorate-nodes",reason=~"no_quorum|publish_timeout"}[5m]))
      > 0
    for: 2m
    labels:
      severity: critical
  - alert: QuorateAcksSlowFast
    annotations:
      description: At this rate a monthly error budget of 1 % lasts two days or less.
      summary: '{{ $value | humanizePercentage }} of the acknowledgements take longer than 250 ms'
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
      description: Plan for faster disks or more nodes.
      summary: More than 1 % of the acknowledgements took longer than 250 ms over 3 days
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
      description: Devices use outdated credentials, or someone is guessing passwords.
      summary: '{{ $value | humanize }} logins a second are failing'
    expr: sum by (namespace) (rate(quorate_auth_total{namespace="quorate",job="quorate-nodes",result="refused"}[5m]))
      > 5
    for: 10m
    labels:
      severity: warning
  - alert: QuorateClientsReconnect
    annotations:
      description: Check quorate_disconnects_total by reason.
      summary: '{{ $value | humanizePercentage }} of the clients reconnect every second'
    expr: sum by (namespace) (rate(quorate_connects_total{namespace="quorate",job="quorate-nodes",result="accepted"}[5m]))
      / sum by (namespace) (quorate_connections{namespace="quorate",job="quorate-nodes"}) > 0.1 and sum
      by (namespace) (quorate_connections{namespace="quorate",job="quorate-nodes"}) > 100
    for: 10m
    labels:
      severity: warning
  - alert: QuorateTlsFails
    annotations:
      description: Clients may not trust the CA, or a scanner is probing the port.
      summary: '{{ $value | humanize }} TLS handshakes a second are failing: {{ $labels.reason }}'
    expr: sum by (namespace, reason) (rate(quorate_tls_handshake_failures_total{namespace="quorate",job="quorate-nodes",reason=~"protocol|certificate"}[10m]))
      > 1
    for: 10m
    labels:
      severity: warning
- name: quorate-operation
  rules:
  - alert: QuorateCertificateEnds
    annotations:
      description: After that, clients, administrators or other nodes cannot connect.
      summary: A certificate on {{ $labels.pod }} expires within 14 days
    expr: (quorate_tls_certificate_expiry_timestamp_seconds{namespace="quorate",job="quorate-nodes"} >
      0) - time() < 14 * 86400
    for: 10m
    labels:
      severity: warning
  - alert: QuorateCertificateEndsSoon
    annotations:
      description: After that, clients, administrators or other nodes cannot connect.
      summary: A certificate on {{ $labels.pod }} expires within 3 days
    expr: (quorate_tls_certificate_expiry_timestamp_seconds{namespace="quorate",job="quorate-nodes"} >
      0) - time() < 3 * 86400
    for: 10m
    labels:
      severity: critical
  - alert: QuorateReloadFailed
    annotations:
      description: It keeps using the previous ones. The log gives the reason.
      summary: Node {{ $labels.pod }} failed to reload its configuration or certificates
    expr: increase(quorate_config_reload_total{namespace="quorate",job="quorate-nodes",result="failed"}[1h])
      > 0
    labels:
      severity: warning
  - alert: QuorateErrorsLogged
    annotations:
      description: Errors need an operator's attention. Read the pod's log.
      summary: Node {{ $labels.pod }} logged errors
    expr: increase(quorate_log_messages_total{namespace="quorate",job="quorate-nodes",level="error"}[10m])
      > 0
    labels:
      severity: warning
- name: quorate-connectors
  rules:
  - alert: QuorateConnectorNotRunning
    annotations:
      description: None of its nodes is serving, or its session cannot be opened. Run quoratectl connector
        show.
      summary: Connector {{ $labels.connector }} has a partition that no node runs
    expr: max by (namespace, connector) (quorate_connector_partitions{namespace="quorate",job="quorate-nodes"})
      > (sum by (namespace, connector) (quorate_connector_state{namespace="quorate",job="quorate-nodes",state!="starting"})
      or 0 * max by (namespace, connector) (quorate_connector_partitions{namespace="quorate",job="quorate-nodes"}))
    for: 2m
    labels:
      severity: critical
  - alert: QuorateConnectorRetrying
    annotations:
      description: Its far side is down or refuses it. Messages are queued. quoratectl connector list
        shows the last error.
      summary: Connector {{ $labels.connector }} has been failing for 10 minutes
    expr: max by (namespace, connector) (quorate_connector_state{namespace="quorate",job="quorate-nodes",state=~"connecting|retrying"})
      == 1
    for: 10m
    labels:
      severity: warning
  - alert: QuorateConnectorBehind
    annotations:
      description: The connector is paused or failing, or its far side is slower than the publishers.
      summary: The oldest message of connector {{ $labels.connector }} has waited {{ $value | humanizeDuration
        }}
    expr: max by (namespace, connector) (quorate_connector_oldest_queued_seconds{namespace="quorate",job="quorate-nodes"})
      > 1800
    for: 5m
    labels:
      severity: warning
  - alert: QuorateConnectorQueueFilling
    annotations:
      description: At its limit it drops or refuses messages.
      summary: The queue of connector {{ $labels.connector }} is {{ $value | humanizePercentage }} full
    expr: max by (namespace, connector) (quorate_connector_queued_bytes{namespace="quorate",job="quorate-nodes"}
      / quorate_connector_queue_limit_bytes{namespace="quorate",job="quorate-nodes"} > 0.8 or quorate_connector_queued_messages{namespace="quorate",job="quorate-nodes"}
      / quorate_connector_queue_limit_messages{namespace="quorate",job="quorate-nodes"} > 0.8)
    for: 2m
    labels:
      severity: warning
  - alert: QuorateConnectorQueueDrops
    annotations:
      description: They will not reach the far side.
      summary: The full queue of connector {{ $labels.connector }} dropped or refused {{ $value | humanize
        }} messages
    expr: sum by (namespace, connector) (increase(quorate_connector_queue_dropped_total{namespace="quorate",job="quorate-nodes"}[10m]))
      > 0
    labels:
      severity: critical
  - alert: QuorateConnectorDrops
    annotations:
      description: They were QoS 0 during a pause or an outage, or the broker refused them.
      summary: Connector {{ $labels.connector }} could not pass on {{ $value | humanize }} messages
    expr: sum by (namespace, connector) (increase(quorate_connector_dropped_total{namespace="quorate",job="quorate-nodes"}[10m]))
      > 0
    labels:
      severity: warning
  - alert: QuorateConnectorDeadLetters
    annotations:
      description: The far side rejected them, or they did not fit a template. Only subscribers of that
        topic keep them.
      summary: Connector {{ $labels.connector }} sent {{ $value | humanize }} messages to its dead-letter
        topic
    expr: sum by (namespace, connector) (increase(quorate_connector_dead_letters_total{namespace="quorate",job="quorate-nodes"}[10m]))
      > 0
    labels:
      severity: warning
  - alert: QuorateConnectorSessionLost
    annotations:
      description: Messages that waited there for the bridge are lost, and QoS 2 messages in flight may
        be lost or repeated.
      summary: The remote broker lost the session of bridge {{ $labels.connector }}
    expr: sum by (namespace, connector) (increase(quorate_connector_remote_sessions_lost_total{namespace="quorate",job="quorate-nodes"}[1h]))
      > 0
    labels:
      severity: warning
