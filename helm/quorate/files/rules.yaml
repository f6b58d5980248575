# Alerts, each with a section in docs/runbook.md. templates/_monitoring.tpl fills in these words for
# a release, and tests/helm/generate.py for a Prometheus with any job name:
#
#   SELF     the labels that select the nodes
#   UP       the series `up` of the nodes, dead ones included. It also tells Quorate's process_*
#            metrics from those of other programs
#   CLUSTER  the labels that tell clusters apart
#   NODE     the labels that tell nodes apart; in a text, the node's pod or else its address
#   BUDGET   the labels of the disruption budget
- name: quorate-availability
  rules:
    - alert: QuorateNodeDown
      expr: >-
        UP == 0
      for: 2m
      labels: {severity: warning}
      annotations:
        summary: "Node {{ NODE }} is down"
        description: "Prometheus cannot scrape it. A cluster keeps serving while a majority of its nodes is up; a single node serves nobody."
    - alert: QuorateQuorumAtRisk
      expr: >-
        count by (CLUSTER) (quorate_raft_spare_voters{SELF} == 0 and on (NODE)
        quorate_peers{SELF,state="down"} > 0 unless on (NODE)
        quorate_raft_groups_without_quorum{SELF} > 0)
      for: 10m
      labels: {severity: critical}
      annotations:
        summary: "One more node failure will stop some shards"
        description: "A node is down. Do not restart or drain another one until it is back."
    # A node holds its lease only while a majority grants it. One that waits for a majority at its
    # start does not export the metric at all. The hour covers targets that vanish when they die.
    - alert: QuorateNoMajority
      expr: >-
        count by (CLUSTER) (last_over_time(UP[1h])) unless count by (CLUSTER)
        (quorate_cluster_view_stale{SELF} == 0) or absent(last_over_time(UP[1h]))
      for: 1m
      labels: {severity: critical}
      annotations:
        summary: "A majority of the nodes is down or partitioned"
        description: "Prometheus reaches no node that has a majority. Until one is back, no client can connect and no publish is acknowledged."
    - alert: QuorateNodeNotReady
      expr: >-
        quorate_ready{SELF} == 0
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: "Node {{ NODE }} is running but not ready"
        description: "It should be sent no clients. The path /readyz of its metrics port gives the reason."
    - alert: QuorateDrainStuck
      expr: >-
        quorate_drain_remaining_leaders{SELF} + quorate_drain_remaining_sessions{SELF} > 0 or on
        (NODE) quorate_drain_state{SELF,state="leaving"} == 1
      for: 30m
      labels: {severity: warning}
      annotations:
        summary: "Node {{ NODE }} has not finished draining after 30 minutes"
        description: "It still has leaders, clients or replicas. Check that other nodes can take them."
    - alert: QuorateClientsUnbalanced
      expr: >-
        max by (CLUSTER) (sum by (NODE) (quorate_connections{SELF}))
        > 2 * min by (CLUSTER) (sum by (NODE) (quorate_connections{SELF})) + 1000
      for: 1h
      labels: {severity: warning}
      annotations:
        summary: "One node has {{ $value }} clients, more than twice as many as another"
        description: "Clients do not move to a new or restarted node by themselves. Run quoratectl cluster rebalance."
    - alert: QuorateBudgetBlocks
      expr: >-
        kube_poddisruptionbudget_status_pod_disruptions_allowed{BUDGET} == 0
      for: 30m
      labels: {severity: warning}
      annotations:
        summary: "The PodDisruptionBudget has blocked evictions for 30 minutes"
        description: "A pod is not ready, so kubectl drain cannot evict any Quorate pod."
    - alert: QuorateRestarts
      expr: >-
        changes(process_start_time_seconds{SELF}[30m]) > 2 and on (NODE) UP
      labels: {severity: warning}
      annotations:
        summary: "Node {{ NODE }} restarted {{ $value }} times in 30 minutes"
        description: "Check the exit code and the log of the previous run."
    - alert: QuorateRejoins
      expr: >-
        increase(quorate_node_rejoins_total{SELF}[30m]) > 2
      labels: {severity: warning}
      annotations:
        summary: "Node {{ NODE }} is being fenced repeatedly"
        description: "It disconnects its clients each time. Check for CPU throttling and packet loss."
    - alert: QuorateConfigurationsDiffer
      expr: >-
        count by (CLUSTER) (count_values by (CLUSTER) ("hash", quorate_config_hash{SELF})) > 1
      for: 30m
      labels: {severity: warning}
      annotations:
        summary: "The nodes run {{ $value }} different configurations"
        description: "A rollout has stalled or a reload failed. Run quoratectl config diff."
    - alert: QuorateVersionsDiffer
      expr: >-
        count by (CLUSTER) (count by (CLUSTER, version) (quorate_build_info{SELF})) > 1
      for: 30m
      labels: {severity: warning}
      annotations:
        summary: "The nodes run {{ $value }} different versions"
        description: "An upgrade has not finished after 30 minutes."
- name: quorate-consensus
  rules:
    # A node that is still starting has no view, and reports no leaderless group.
    - alert: QuorateShardsWithoutLeader
      expr: >-
        min by (CLUSTER) (quorate_raft_leaderless_groups{SELF} and on (NODE)
        quorate_cluster_view_stale{SELF}) > 0 or (sum by (CLUSTER)
        (quorate_raft_groups{SELF,role="leader"}) < quantile_over_time(0.5, sum by (CLUSTER)
        (quorate_raft_groups{SELF,role="leader"})[1d:5m]) unless on (CLUSTER) UP == 0)
      for: 1m
      labels: {severity: critical}
      annotations:
        summary: "Some shards have no leader"
        description: "Requests for these shards wait or are refused. Nodes report leaderless groups, or there are fewer leaders than the median of the last day."
    - alert: QuorateReplicasMissing
      expr: >-
        min by (CLUSTER) (quorate_raft_under_replicated_groups{SELF}) > 0
      for: 30m
      labels: {severity: warning}
      annotations:
        summary: "{{ $value }} Raft groups are under-replicated"
        description: "A member is down or unreachable, or new replicas are not being built."
    # Planned work changes as many leaders, but then stops.
    - alert: QuorateLeadersFlap
      expr: >-
        sum by (NODE) (increase(quorate_raft_leader_changes_total{SELF}[30m])) > 5 * sum by (NODE)
        (quorate_raft_groups{SELF}) and sum by (NODE)
        (increase(quorate_raft_leader_changes_total{SELF}[10m])) > 0
      for: 20m
      labels: {severity: warning}
      annotations:
        summary: "Shard leaders are changing repeatedly"
        description: "Each change can delay acknowledgements by seconds. Look for a slow node."
    - alert: QuorateReplicaStopped
      expr: >-
        quorate_raft_replicas_stopped{SELF} > 0
      for: 1m
      labels: {severity: critical}
      annotations:
        summary: "{{ $value }} replicas on {{ NODE }} have stopped"
        description: "They are damaged or differ from the other replicas. Their shards tolerate one failure fewer."
    - alert: QuorateStatesDiffer
      expr: >-
        increase(quorate_raft_state_checks_total{SELF,result="failed"}[1h]) > 0
      labels: {severity: critical}
      annotations:
        summary: "Node {{ NODE }} found replicas with different state"
        description: "A replica that differs from the majority is stopped. If only two voters are available, both keep running."
    - alert: QuorateUnreplicated
      expr: >-
        quorate_raft_unreplicated{SELF} > 0
      for: 1m
      labels: {severity: critical}
      annotations:
        summary: "Node {{ NODE }} may have acknowledged {{ $value }} entries that no majority holds"
        description: "The cause is a bug or a disk that lost synced data. Save the logs of all nodes."
    - alert: QuorateFollowersBehind
      expr: >-
        quorate_raft_follower_lag{SELF} > 100000
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: "A replica is {{ $value | humanize }} entries behind its leader on {{ NODE }}"
        description: "Its shard tolerates one failure fewer until it catches up."
    - alert: QuorateFollowersStalled
      expr: >-
        quorate_raft_groups_stalled_follower{SELF} > 0
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: "{{ $value }} groups led by {{ NODE }} have a voter that does not keep up"
        description: "These groups tolerate one failure fewer."
    - alert: QuorateSnapshotsFail
      expr: >-
        increase(quorate_raft_snapshot_total{SELF,result="failed"}[30m]) > 3 unless on (NODE)
        increase(quorate_raft_snapshot_total{SELF,result="ok"}[30m]) > 0
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: "Snapshot transfers to {{ NODE }} keep failing"
        description: "Its replicas cannot catch up. Check its disk space and links."
    - alert: QuorateProposalsFail
      expr: >-
        rate(quorate_raft_proposals_failed_total{SELF}[5m]) > 1
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: "{{ $value | humanize }} Raft proposals a second fail on {{ NODE }}"
        description: "The node may be partitioned or losing its leadership repeatedly."
    # A longer window would stretch two short stalls to the whole `for`, here and below.
    - alert: QuorateSlowCommit
      expr: >-
        histogram_quantile(0.99, sum by (NODE, le)
        (rate(quorate_raft_commit_seconds_bucket{SELF}[2m]))) > 0.25
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: "The p99 commit latency on {{ NODE }} is {{ $value | humanizeDuration }}"
        description: "Acknowledgements take at least as long. Check the fsync and round-trip times."
- name: quorate-storage
  rules:
    - alert: QuorateSlowDisk
      expr: >-
        histogram_quantile(0.99, sum by (NODE, le)
        (rate(quorate_raft_fsync_seconds_bucket{SELF}[2m]))) > 0.1
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: "The p99 fsync time on {{ NODE }} is {{ $value | humanizeDuration }}"
        description: "The slow disk delays commits and acknowledgements."
    - alert: QuorateDiskSlowerThanPeers
      expr: >-
        quorate_disk_slow{SELF} > 0
      for: 2m
      labels: {severity: warning}
      annotations:
        summary: "The disk of {{ NODE }} is much slower than those of the other nodes"
        description: "The node leads nothing. If another node fails, commits wait for this disk."
    - alert: QuorateStorageErrors
      expr: >-
        sum by (NODE, op) (increase(quorate_storage_errors_total{SELF}[15m])) > 0
      labels: {severity: critical}
      annotations:
        summary: "A storage operation failed on {{ NODE }}: {{ $labels.op }}"
        description: "The log has the file system error. The node exits after a failed write or sync."
    - alert: QuorateCorruption
      expr: >-
        increase(quorate_corruption_detected_total{SELF}[1h]) > 0
      labels: {severity: critical}
      annotations:
        summary: "Node {{ NODE }} read records with a wrong checksum"
        description: "The corrupted records are not served. Replace the volume."
    - alert: QuorateStorageDamaged
      expr: >-
        quorate_storage_damaged_files{SELF} > 0
      for: 5m
      labels: {severity: critical}
      annotations:
        summary: "Node {{ NODE }} has damaged files that it has not repaired"
        description: "It is waiting for other nodes, or has the only copy."
    - alert: QuorateStorageRepaired
      expr: >-
        quorate_storage_repairs_total{SELF} > 0 unless quorate_storage_repairs_total{SELF} == quorate_storage_repairs_total{SELF} offset 1h
      labels: {severity: warning}
      annotations:
        summary: "Node {{ NODE }} has repaired damaged files"
        description: "Its disk has corrupted data, and may do so again."
    - alert: QuorateDiskFilling
      expr: >-
        quorate_disk_free_bytes{SELF} / (quorate_disk_free_bytes{SELF} +
        quorate_disk_used_bytes{SELF}) < 0.2 and quorate_disk_free_bytes{SELF} < 20 * 2^30
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: "Only {{ $value | humanizePercentage }} of the disk on {{ NODE }} is free"
        description: "When it is full, writes that add data are refused."
    - alert: QuorateDiskFull
      expr: >-
        quorate_disk_state{SELF} >= 1
      for: 1m
      labels: {severity: critical}
      annotations:
        summary: "The disk on {{ NODE }} is full"
        description: "Publishes that must be stored, new durable sessions and retained messages are refused (0x97, Quota exceeded)."
    - alert: QuorateDiskFullTomorrow
      expr: >-
        predict_linear(quorate_disk_headroom_bytes{SELF}[6h], 86400) < 0 and on (NODE) time() -
        process_start_time_seconds{SELF} > 21600
      for: 1h
      labels: {severity: warning}
      annotations:
        summary: "The disk on {{ NODE }} will be full within 24 hours"
        description: "The forecast is based on the last 6 hours. Look for growing queues."
    - alert: QuorateAppendsRefused
      expr: >-
        increase(quorate_raft_appends_refused_total{SELF}[5m]) > 0 or quorate_disk_state{SELF} == 2
      labels: {severity: critical}
      annotations:
        summary: "Node {{ NODE }} has stopped writing because its disk is full"
        description: "It refuses connections and Raft entries until space is freed. Its shards tolerate one failure fewer."
- name: quorate-resources
  rules:
    - alert: QuorateMemoryHigh
      expr: >-
        process_resident_memory_bytes{SELF} / (quorate_memory_limit_bytes{SELF} > 0) > 0.65
      for: 15m
      labels: {severity: warning}
      annotations:
        summary: "Node {{ NODE }} uses {{ $value | humanizePercentage }} of its memory limit"
        description: "At 70 % the node pauses publishers."
    - alert: QuorateOverload
      expr: >-
        quorate_overload_level{SELF} >= 1
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: "Node {{ NODE }} is short of memory and is pausing publishers"
        description: "The overload level is {{ $value }}. Level 1 pauses publishers, 2 refuses connections, and 3 disconnects the clients with the largest buffers."
    - alert: QuorateRefusesConnects
      expr: >-
        quorate_overload_level{SELF} >= 2
      labels: {severity: critical}
      annotations:
        summary: "Node {{ NODE }} refuses new connections"
        description: "It uses more than 80 % of its memory limit."
    - alert: QuorateFileDescriptors
      expr: >-
        process_open_fds{SELF} / process_max_fds{SELF} > 0.8 and on (NODE) UP
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: "Node {{ NODE }} uses {{ $value | humanizePercentage }} of its file descriptors"
        description: "It cannot accept connections once they run out."
    - alert: QuorateConnectionLimit
      expr: >-
        sum by (NODE) (quorate_sockets{SELF}) / on (NODE) quorate_connection_limit{SELF} > 0.85
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: "Node {{ NODE }} is at {{ $value | humanizePercentage }} of its connection limit"
        description: "At the limit it closes new connections."
    - alert: QuorateListenerFull
      expr: >-
        increase(quorate_listener_full_total{SELF}[3m]) > 0
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: "Node {{ NODE }} closes new connections to {{ $labels.listener }}"
        description: "The listener is at its max_connections, or is disabled."
    - alert: QuorateLoopsLate
      expr: >-
        histogram_quantile(0.99, sum by (NODE, le)
        (rate(quorate_event_loop_delay_seconds_bucket{SELF}[2m]))) > 0.1
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: "The p99 event loop delay on {{ NODE }} is {{ $value | humanizeDuration }}"
        description: "The node has too little CPU time, which delays all its clients."
- name: quorate-links
  rules:
    - alert: QuorateLinksMissing
      expr: >-
        sum by (NODE) (quorate_link_streams_out{SELF,class="consensus"}) < on (CLUSTER) group_left
        () count by (CLUSTER) (UP == 1) - 1 unless on (NODE) quorate_node_info{SELF,role="alone"}
      for: 2m
      labels: {severity: warning}
      annotations:
        summary: "Node {{ NODE }} cannot reach all other nodes"
        description: "Check DNS, network policies and the link certificates."
    # Each start, join and removal brings a few refusals with the second part's reasons. A peer that stays refused tries
    # again within 2 s.
    - alert: QuorateLinksRefused
      expr: >-
        sum by (NODE, reason) (increase(quorate_link_refused_total{SELF}[3m])) > 0
        unless sum by (NODE, reason) (increase(quorate_link_refused_total{SELF,
        reason=~"unknown_node|not_a_member|own_node_id|old_incarnation|old_epoch"}[3m])) < 45
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: "Node {{ NODE }} refuses link handshakes: {{ $labels.reason }}"
        description: "The peer has a wrong certificate, belongs to another cluster, or is not a node."
    - alert: QuorateClocksDiffer
      expr: >-
        max by (NODE) (abs(quorate_clock_skew_seconds{SELF})) > 0.5
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: "The clock on {{ NODE }} differs from another node's by {{ $value }} s"
        description: "This affects the expiry of tokens, bans and certificates. Check NTP."
    - alert: QuorateLinksSlow
      expr: >-
        histogram_quantile(0.99, sum by (NODE, le)
        (rate(quorate_link_rtt_seconds_bucket{SELF,class="consensus"}[2m]))) > 0.1
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: "The p99 round-trip time from {{ NODE }} to its peers is {{ $value | humanizeDuration }}"
        description: "Slow links delay every commit."
- name: quorate-messages
  rules:
    - alert: QuorateMessagesWaitLong
      expr: >-
        max by (CLUSTER) (quorate_oldest_queued_age_seconds{SELF}) > 86400
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: "A message has been queued for more than a day"
        description: "Its durable session is offline, its group has no member, or the client does not acknowledge."
    - alert: QuorateMessagesDropped
      expr: >-
        sum by (CLUSTER, reason)
        (increase(quorate_publish_dropped_total{SELF,reason=~"queue_messages|queue_bytes"}[10m]))
        > 0
      labels: {severity: warning}
      annotations:
        summary: "{{ $value | humanize }} queued messages were dropped: {{ $labels.reason }}"
        description: "A queue reached its limit. Its session is offline, was evicted, or has a policy other than pace."
    - alert: QuorateMessagesLost
      expr: >-
        sum by (CLUSTER) (increase(quorate_publish_dropped_total{SELF,reason="refused"}[10m])) > 0
      labels: {severity: critical}
      annotations:
        summary: "{{ $value | humanize }} messages were lost at a queue that refuses"
        description: "Wills and events have no publisher to refuse, and a full queue has used up its reserve for them."
    # A subscriber that is denied a part of its filter causes drops all the time, as intended. So
    # this fires only above three times the rate of the hour before.
    - alert: QuorateDeniedMessagesDropped
      expr: >-
        sum by (CLUSTER) (increase(quorate_publish_dropped_total{SELF,reason="denied"}[10m])) > 0
        unless sum by (CLUSTER) (rate(quorate_publish_dropped_total{SELF,reason="denied"}[10m])) <= 3
        * sum by (CLUSTER) (rate(quorate_publish_dropped_total{SELF,reason="denied"}[1h] offset 10m))
      labels: {severity: warning}
      annotations:
        summary: "{{ $value | humanize }} messages were dropped because a right was withdrawn"
        description: "That is more than usual. Check the last change of the ACL, the tokens or the auth hook."
    - alert: QuorateQueueFilling
      expr: >-
        max by (CLUSTER, kind, tenant, name) (quorate_backlog_fill_ratio{SELF,kind!="connector"}) > 0.8
      for: 2m
      labels: {severity: warning}
      annotations:
        summary: "The backlog of {{ $labels.name }} ({{ $labels.kind }}) is {{ $value | humanizePercentage }} full"
        description: "By default, its publishers are refused at the limit."
    # The node makes the forecast, and has none for a backlog that does not grow.
    - alert: QuorateQueueFullSoon
      expr: >-
        min by (CLUSTER, kind, tenant, name) (quorate_backlog_full_in_seconds{SELF} < 6 * 3600 and
        quorate_backlog_fill_ratio{SELF} > 0.25 or quorate_backlog_full_in_seconds{SELF} and
        quorate_backlog_fill_ratio{SELF} > 0.8)
      for: 1m
      labels: {severity: warning}
      annotations:
        summary: "The backlog of {{ $labels.name }} ({{ $labels.kind }}) will be full in {{ $value | humanizeDuration }}"
        description: "That is at its present growth. By default, its publishers are refused from then on."
    - alert: QuorateQueueFull
      expr: >-
        max by (CLUSTER, kind, tenant, name) (quorate_backlog_refusing{SELF})
      labels: {severity: critical}
      annotations:
        summary: "The backlog of {{ $labels.name }} ({{ $labels.kind }}) takes no more messages"
        description: "Its publishers are refused, or its reader waits for room among the dead letters. Nothing is dropped."
    - alert: QuoratePublishesRefused
      expr: >-
        sum by (CLUSTER, reason)
        (increase(quorate_publish_refused_total{SELF,reason=~"queue_full|queue_budget|dead_letters_full|outbox_full"}[5m]))
        > 0
      labels: {severity: critical}
      annotations:
        summary: "{{ $value | humanize }} publishes were refused for lack of room: {{ $labels.reason }}"
        description: "They were not acknowledged, and the publishers must send them again."
    - alert: QuorateQueueKeepsOldPolicy
      expr: >-
        max by (CLUSTER, kind, tenant, name) (quorate_backlog_old_policy{SELF})
      labels: {severity: critical}
      annotations:
        summary: "The backlog of {{ $labels.name }} ({{ $labels.kind }}) still drops messages when it is full"
        description: "It was over half full at the upgrade, and keeps its earlier policy until you choose one."
    - alert: QuoratePublishersPaced
      expr: >-
        sum by (CLUSTER) (rate(quorate_publish_paced_total{SELF}[5m])) > 0
      for: 15m
      labels: {severity: warning}
      annotations:
        summary: "A slow subscriber has been pacing publishers for 15 minutes"
        description: "Acknowledgements are delayed. The subscriber is evicted if its queue keeps growing."
    - alert: QuorateSubscriberEvicted
      expr: >-
        sum by (CLUSTER) (increase(quorate_evictions_total{SELF}[10m])) > 0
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
        summary: "Queues use {{ $value | humanizePercentage }} of the {{ $labels.budget }} budget of {{ NODE }}"
        description: "Above the budget, the largest queues refuse messages or are trimmed, or their clients are evicted."
    - alert: QuorateQueueBudgetFullSoon
      expr: >-
        quorate_queue_budget_full_in_seconds{SELF} < 6 * 3600 and quorate_queue_budget_used_bytes{SELF}
        > 0.25 * quorate_queue_budget_limit_bytes{SELF} or quorate_queue_budget_full_in_seconds{SELF}
        and quorate_queue_budget_used_bytes{SELF} > 0.8 * quorate_queue_budget_limit_bytes{SELF}
      for: 1m
      labels: {severity: warning}
      annotations:
        summary: "The {{ $labels.budget }} budget of {{ NODE }} will be used up in {{ $value | humanizeDuration }}"
        description: "That is at the present growth of the queues. Declared queues and connectors then refuse their publishers."
    - alert: QuorateQueueBudgetDrops
      expr: >-
        sum by (CLUSTER) (increase(quorate_publish_dropped_total{SELF,reason="queue_budget"}[10m]))
        > 0
      labels: {severity: critical}
      annotations:
        summary: "{{ $value | humanize }} messages were dropped because a queue budget was exceeded"
        description: "A node has no space for its queues, even if each is within its own limit."
    - alert: QuorateSessionsAbandoned
      expr: >-
        max by (CLUSTER) (quorate_oldest_offline_session_age_seconds{SELF}) > 30 * 86400
      for: 1h
      labels: {severity: warning}
      annotations:
        summary: "A session has been offline for {{ $value | humanizeDuration }}"
        description: "Sessions do not expire by default, and their queues count against the budgets."
    - alert: QuoratePublishesUnanswered
      expr: >-
        sum by (CLUSTER, reason)
        (increase(quorate_publish_refused_total{SELF,reason=~"no_quorum|publish_timeout"}[5m])) > 0
      for: 2m
      labels: {severity: critical}
      annotations:
        summary: "Publishes are failing for lack of a quorum or by timeout"
        description: "They are not acknowledged as successful, and the publishers must send them again."
    - alert: QuorateAcksSlowFast
      expr: >-
        (1 - sum by (CLUSTER) (rate(quorate_publish_ack_seconds_bucket{SELF,le="0.25"}[5m])) / sum
        by (CLUSTER) (rate(quorate_publish_ack_seconds_count{SELF}[5m]))) > 0.144 and (1 - sum by
        (CLUSTER) (rate(quorate_publish_ack_seconds_bucket{SELF,le="0.25"}[1h])) / sum by (CLUSTER)
        (rate(quorate_publish_ack_seconds_count{SELF}[1h]))) > 0.144
      for: 2m
      labels: {severity: critical}
      annotations:
        summary: "{{ $value | humanizePercentage }} of the acknowledgements take longer than 250 ms"
        description: "At this rate a monthly error budget of 1 % lasts two days or less."
    - alert: QuorateAcksSlow
      expr: >-
        (1 - sum by (CLUSTER) (rate(quorate_publish_ack_seconds_bucket{SELF,le="0.25"}[6h])) / sum
        by (CLUSTER) (rate(quorate_publish_ack_seconds_count{SELF}[6h]))) > 0.01 and (1 - sum by
        (CLUSTER) (rate(quorate_publish_ack_seconds_bucket{SELF,le="0.25"}[3d])) / sum by (CLUSTER)
        (rate(quorate_publish_ack_seconds_count{SELF}[3d]))) > 0.01
      for: 1h
      labels: {severity: warning}
      annotations:
        summary: "More than 1 % of the acknowledgements took longer than 250 ms over 3 days"
        description: "Plan for faster disks or more nodes."
- name: quorate-waiting
  rules:
    - alert: QuorateQueueWithoutWorkers
      expr: >-
        sum by (CLUSTER, tenant, queue) (quorate_declared_queue_messages{SELF,state=~"waiting|retrying"}) > 0
        and sum by (CLUSTER, tenant, queue) (quorate_declared_queue_workers{SELF}) == 0
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: "Queue {{ $labels.queue }} has {{ $value | humanize }} jobs, but no worker"
        description: "Start its workers, or check their subscriptions."
    - alert: QuorateQueueBacklogOld
      expr: >-
        max by (CLUSTER, tenant, queue) (quorate_declared_queue_oldest_age_seconds{SELF} > 1800
        or quorate_declared_queue_oldest_age_seconds{SELF} > clamp_min(quorate_declared_queue_max_age_seconds{SELF} / 2, 20))
      for: 2m
      labels: {severity: warning}
      annotations:
        summary: "Queue {{ $labels.queue }} has a job that is {{ $value | humanizeDuration }} old"
        description: "Add workers if its jobs wait, and repair them if its jobs are retried."
    - alert: QuorateQueueDeadLetters
      expr: >-
        sum by (CLUSTER, tenant, queue) (quorate_declared_queue_messages{SELF,state="dead"}) > 0
      for: 1m
      labels: {severity: warning}
      annotations:
        summary: "Queue {{ $labels.queue }} has {{ $value | humanize }} dead letters"
        description: "Repair the cause and redrive them, or purge them."
    - alert: QuorateQueueJobsExpired
      expr: >-
        sum by (CLUSTER, tenant, queue) (increase(quorate_declared_queue_expired_total{SELF}[10m])) > 0
      labels: {severity: warning}
      annotations:
        summary: "Queue {{ $labels.queue }} has lost {{ $value | humanize }} jobs that expired"
        description: "Start or add workers, or give jobs more time."
    - alert: QuorateQueueFilterDiffers
      expr: >-
        sum by (CLUSTER, tenant, queue) (quorate_declared_queue_stray_workers{SELF}) > 0
      for: 2m
      labels: {severity: warning}
      annotations:
        summary: "Workers name the queue {{ $labels.queue }}, but with another filter"
        description: "They get none of its jobs. Let them subscribe with the queue's filter."
    - alert: QuorateCommandsFail
      expr: >-
        sum by (CLUSTER, outcome)
        (increase(quorate_device_commands_total{SELF,outcome=~"expired|dropped"}[10m])) > 0
      labels: {severity: warning}
      annotations:
        summary: "{{ $value | humanize }} commands ended as {{ $labels.outcome }}"
        description: "Their receipts give the devices and the reasons. Remove the cause, and send them again."
    - alert: QuorateCommandsPilingUp
      expr: >-
        sum by (CLUSTER) (quorate_device_commands_open{SELF}) >= 1000
        and sum by (CLUSTER) (quorate_device_commands_open{SELF})
        > sum by (CLUSTER) (increase(quorate_device_commands_total{SELF}[5m]))
      for: 15m
      labels: {severity: warning}
      annotations:
        summary: "{{ $value | humanize }} commands wait for their devices"
        description: "Bring the devices back or delete their sessions, and give commands an expiry."
    - alert: QuorateDelayedRefused
      expr: >-
        sum by (CLUSTER) (increase(quorate_delayed_messages_refused_total{SELF}[10m])) > 0
      labels: {severity: warning}
      annotations:
        summary: "{{ $value | humanize }} delayed messages were refused"
        description: "Their delays are invalid, or a limit is reached. The log names the clients."
    - alert: QuorateDelayedFilling
      expr: >-
        max by (CLUSTER) (quorate_delayed_messages_fill_ratio{SELF}) >= 0.7
      for: 2m
      labels: {severity: warning}
      annotations:
        summary: "Delayed messages use {{ $value | humanizePercentage }} of their room"
        description: "From 75%, the largest publishers are refused. Cancel some, or raise the limit."
    - alert: QuorateDelayedOverdue
      expr: >-
        max by (CLUSTER) (quorate_delayed_messages_overdue_seconds{SELF}
        unless quorate_delayed_messages_denied{SELF} > 0) > 300
      for: 1m
      labels: {severity: warning}
      annotations:
        summary: "A delayed message is {{ $value | humanizeDuration }} overdue"
        description: "Make room in a full queue, speed up the subscribers, or raise mqtt.delayed_rate."
    - alert: QuorateDelayedDenied
      expr: >-
        sum by (CLUSTER) (quorate_delayed_messages_denied{SELF}) > 0
      for: 1m
      labels: {severity: warning}
      annotations:
        summary: "An ACL rule denies {{ $value | humanize }} delayed messages that are due"
        description: "They are dropped after auth.suspend_for. Restore the right, or cancel them."
    - alert: QuorateTenantNearQuota
      expr: >-
        max by (CLUSTER, tenant, resource) (quorate_tenant_usage{SELF} / quorate_tenant_quota{SELF}) >= 0.8
      for: 15m
      labels: {severity: warning}
      annotations:
        summary: "Tenant {{ $labels.tenant }} uses {{ $value | humanizePercentage }} of its quota of {{ $labels.resource }}"
        description: "Raise the quota if the growth is expected."
    - alert: QuorateTenantRefused
      expr: >-
        sum by (CLUSTER, tenant) (increase(quorate_tenant_refused_total{SELF}[10m])) > 0
      labels: {severity: warning}
      annotations:
        summary: "A quota refuses clients of tenant {{ $labels.tenant }}"
        description: "Raise the quota, or remove what the tenant does not need."
- name: quorate-clients
  rules:
    - alert: QuorateLoginsFail
      expr: >-
        sum by (CLUSTER) (rate(quorate_auth_total{SELF,result="refused"}[5m])) > 5
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: "{{ $value | humanize }} logins a second are failing"
        description: "Devices use outdated credentials, or someone is guessing passwords."
    - alert: QuorateLoginsBlocked
      expr: >-
        quorate_logins_blocked{SELF} > 0
      for: 2m
      labels: {severity: warning}
      annotations:
        summary: "Nobody can log in at {{ NODE }}"
        description: "Clients keep trying, and none is accepted."
    - alert: QuorateAuthHookFailing
      expr: >-
        quorate_auth_hook_failing{SELF} > 0
      for: 2m
      labels: {severity: critical}
      annotations:
        summary: "The auth hook does not answer {{ NODE }}"
        description: "Clients that need it cannot log in."
    - alert: QuorateAclRemoved
      expr: >-
        max by (CLUSTER) (quorate_acl_removed{SELF}) > 0
      for: 2m
      labels: {severity: warning}
      annotations:
        summary: "The last ACL list was removed"
        description: "Clients of a listener without an ACL file may use every topic."
    - alert: QuorateAclTrustsClientIds
      expr: >-
        max by (CLUSTER) (quorate_acl_trusts_client_ids{SELF}) > 0
      for: 2m
      labels: {severity: critical}
      annotations:
        summary: "An ACL rule trusts client IDs that are not bound to users"
        description: "A client can take the topics of another by choosing its ID."
    - alert: QuorateClientsDenied
      expr: >-
        sum by (CLUSTER) (rate(quorate_acl_total{SELF,action=~"publish|subscribe",result="denied"}[5m]))
        > 1 or sum by (CLUSTER) (rate(quorate_publish_refused_total{SELF,reason="denied"}[5m])) > 0
      for: 15m
      labels: {severity: warning}
      annotations:
        summary: "Access rules deny {{ $value | humanize }} publishes and subscriptions a second"
        description: "The messages are not delivered, and MQTT 3 publishers may be reconnecting in a loop."
    - alert: QuorateLimitReached
      expr: >-
        sum by (CLUSTER, limit)
        (increase(quorate_throttled_total{SELF,limit=~"max_sessions|retained_max"}[5m])) > 0
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: "Clients are refused at the limit {{ $labels.limit }}"
        description: "New sessions or retained messages are not stored."
    - alert: QuorateClientsReconnect
      expr: >-
        sum by (CLUSTER) (rate(quorate_connects_total{SELF,result="accepted"}[5m])) / sum by
        (CLUSTER) (quorate_connections{SELF}) > 0.1 and sum by (CLUSTER) (quorate_connections{SELF})
        > 100
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: "{{ $value | humanizePercentage }} of the clients reconnect every second"
        description: "Check quorate_disconnects_total by reason."
    - alert: QuorateTlsFails
      expr: >-
        sum by (CLUSTER, reason)
        (rate(quorate_tls_handshake_failures_total{SELF,reason=~"protocol|certificate"}[10m])) > 1
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: "{{ $value | humanize }} TLS handshakes a second are failing: {{ $labels.reason }}"
        description: "Clients may not trust the CA, or a scanner is probing the port."
- name: quorate-operation
  rules:
    - alert: QuorateCertificateEnds
      expr: >-
        quorate_tls_certificate_ending{SELF} > 0
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: "A certificate on {{ NODE }} is due for renewal"
        description: "After that, clients, administrators or other nodes cannot connect."
    - alert: QuorateCertificateEndsSoon
      expr: >-
        quorate_tls_certificate_ending{SELF} > 1
      for: 10m
      labels: {severity: critical}
      annotations:
        summary: "A certificate on {{ NODE }} is about to expire"
        description: "After that, clients, administrators or other nodes cannot connect."
    - alert: QuorateCrlEnds
      expr: >-
        quorate_tls_crl_ending{SELF} > 0
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: "A revocation list on {{ NODE }} is due for renewal"
        description: "When it expires, all clients of its CA are refused."
    - alert: QuorateCrlExpired
      expr: >-
        (quorate_tls_crl_expiry_timestamp_seconds{SELF} > 0) - time() < 0
      labels: {severity: critical}
      annotations:
        summary: "A revocation list on {{ NODE }} has expired"
        description: "No client of its CA can log in."
    - alert: QuorateReloadFailed
      expr: >-
        sum by (NODE) (increase(quorate_config_reload_total{SELF,result="failed"}[1h])) > 0 or sum
        by (NODE) (quorate_security_file_stale{SELF}) > 0
      labels: {severity: warning}
      annotations:
        summary: "Node {{ NODE }} failed to reload its configuration or certificates"
        description: "It keeps using the previous ones. The log gives the reason."
    - alert: QuorateErrorsLogged
      expr: >-
        increase(quorate_log_messages_total{SELF,level="error"}[10m]) > 0
      labels: {severity: warning}
      annotations:
        summary: "Node {{ NODE }} logged errors"
        description: "Errors need an operator's attention. Read the node's log."
- name: quorate-connectors
  rules:
    - alert: QuorateConnectorNotRunning
      expr: >-
        max by (CLUSTER, connector) (quorate_connector_partitions{SELF}) > (sum by (CLUSTER,
        connector) (quorate_connector_state{SELF,state!="starting"}) or 0 * max by (CLUSTER,
        connector) (quorate_connector_partitions{SELF}))
      for: 2m
      labels: {severity: critical}
      annotations:
        summary: "Connector {{ $labels.connector }} has a partition that no node runs"
        description: "None of its nodes is serving, or its session cannot be opened. Run quoratectl connector show."
    - alert: QuorateConnectorQuarantined
      expr: >-
        max by (CLUSTER, connector) (quorate_connector_state{SELF,state=~"held|quarantined"}) == 1
      for: 1m
      labels: {severity: critical}
      annotations:
        summary: "Connector {{ $labels.connector }} is quarantined or held"
        description: "It has crashed a node, or node.hold_connectors is set. Messages are queued. Run quoratectl connector show."
    - alert: QuorateConnectorRetrying
      expr: >-
        max by (CLUSTER, connector) (quorate_connector_state{SELF,state=~"connecting|retrying"}) ==
        1
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: "Connector {{ $labels.connector }} has been failing for 10 minutes"
        description: "Its remote system is down or refuses it, or it is a rule on a loop. Messages are queued. quoratectl connector list shows the last error."
    - alert: QuorateGatewayPointsBad
      expr: >-
        max by (CLUSTER, connector) (quorate_connector_points{SELF,quality="bad"}) > 0 unless
        max by (CLUSTER, connector) (quorate_connector_state{SELF,state="retrying"}) > 0
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: "Gateway {{ $labels.connector }} cannot read {{ $value }} points"
        description: "Their readings have bad quality. quoratectl connector test names them."
    - alert: QuorateGatewayLate
      expr: >-
        sum by (CLUSTER, connector) (increase(quorate_connector_late_cycles_total{SELF}[10m])) > 0
      for: 20m
      labels: {severity: warning}
      annotations:
        summary: "Gateway {{ $labels.connector }} polls less often than its definition asks"
        description: "Its device or the broker is too slow for the period, so changes can be missed."
    - alert: QuorateConnectorSaturated
      expr: >-
        max by (CLUSTER, connector) (quorate_connector_saturated_seconds{SELF}) > 60 unless
        sum by (CLUSTER, connector) (increase(quorate_connector_retries_total{SELF}[5m])) > 0
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: "Connector {{ $labels.connector }} cannot keep up with the publishers"
        description: "Its remote system takes messages, but the backlog does not shrink. It needs more partitions."
    - alert: QuorateConnectorBehind
      expr: >-
        max by (CLUSTER, connector) (quorate_connector_oldest_queued_seconds{SELF}) > 1800
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: "The oldest message of connector {{ $labels.connector }} has waited {{ $value | humanizeDuration }}"
        description: "The connector is paused or failing, or its remote system is slower than the publishers."
    - alert: QuorateConnectorQueueFilling
      expr: >-
        max by (CLUSTER, connector) (quorate_connector_queued_bytes{SELF} /
        quorate_connector_queue_limit_bytes{SELF} > 0.8 or quorate_connector_queued_messages{SELF} /
        quorate_connector_queue_limit_messages{SELF} > 0.8)
      for: 2m
      labels: {severity: warning}
      annotations:
        summary: "The queue of connector {{ $labels.connector }} is {{ $value | humanizePercentage }} full"
        description: "At its limit it refuses its publishers, or drops messages if its policy says so."
    - alert: QuorateConnectorQueueDrops
      expr: >-
        sum by (CLUSTER, connector) (increase(quorate_connector_queue_dropped_total{SELF}[10m])) > 0
      labels: {severity: critical}
      annotations:
        summary: "The full queue of connector {{ $labels.connector }} dropped {{ $value | humanize }} messages"
        description: "Its policy drops messages, so they will not reach the remote system."
    - alert: QuorateConnectorDrops
      expr: >-
        sum by (CLUSTER, connector) (increase(quorate_connector_dropped_total{SELF}[10m])) > 0
      labels: {severity: warning}
      annotations:
        summary: "Connector {{ $labels.connector }} could not pass on {{ $value | humanize }} messages"
        description: "They were QoS 0 during a pause or an outage, or the broker refused them."
    - alert: QuorateConnectorDeadLetters
      expr: >-
        sum by (CLUSTER, connector) (increase(quorate_connector_dead_letters_total{SELF}[10m])) > 0
      labels: {severity: warning}
      annotations:
        summary: "Connector {{ $labels.connector }} made {{ $value | humanize }} dead letters"
        description: "The remote system rejected them, they did not fit a template, or an operator skipped them. They can be redriven."
    - alert: QuorateConnectorDeadLetterDrops
      expr: >-
        sum by (CLUSTER, connector)
        (increase(quorate_connector_dead_letter_queue_dropped_total{SELF}[10m])) > 0
      labels: {severity: critical}
      annotations:
        summary: "Connector {{ $labels.connector }} dropped {{ $value | humanize }} dead letters"
        description: "Its policy drops, and its dead-letter queue is full or a queue budget is exceeded. They cannot be redriven any more."
    - alert: QuorateConnectorSessionLost
      expr: >-
        sum by (CLUSTER, connector)
        (increase(quorate_connector_remote_sessions_lost_total{SELF}[1h])) > 0
      labels: {severity: warning}
      annotations:
        summary: "The remote broker lost the session of bridge {{ $labels.connector }}"
        description: "Messages that waited there for the bridge are lost, and QoS 2 messages in flight may be lost or repeated."
    - alert: QuorateConnectorRemoteLoss
      expr: >-
        sum by (CLUSTER, connector)
        (increase(quorate_connector_remote_messages_lost_total{SELF}[1h])) > 0
      labels: {severity: critical}
      annotations:
        summary: "The database of connector {{ $labels.connector }} lost rows that it had confirmed"
        description: "Its cursor went back, as after a failover or a restore. Replay the missing messages from a history."
    - alert: QuorateHistoryFull
      expr: >-
        max by (CLUSTER, connector)
        (increase(quorate_history_dropped_total{SELF,reason="bytes"}[1h])) > 0
      labels: {severity: warning}
      annotations:
        summary: "History {{ $labels.connector }} deleted {{ $value | humanize }} messages before their age"
        description: "It has reached history.bytes, so it covers less time than history.age."
    - alert: QuorateHistoryTrimmed
      expr: >-
        max by (CLUSTER, connector)
        (increase(quorate_history_dropped_total{SELF,reason="budget"}[1h])) > 0
      labels: {severity: warning}
      annotations:
        summary: "History {{ $labels.connector }} gave up {{ $value | humanize }} messages for disk space"
        description: "A node is short of disk space or over its queue budget. Queues lose messages next."
