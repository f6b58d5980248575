# The Grafana dashboards in short form; templates/_monitoring.tpl makes them whole. SELF stands for what
# the variables of a dashboard choose.
- name: overview
  title: Overview
  about: "Cluster health, traffic and resource usage."
  rows:
    - title: Health
      panels:
        - title: Ready nodes
          about: "Nodes that accept clients."
          unit: "short"
          kind: stat
          legend: 'nodes'
          query: 'sum(quorate_ready{SELF})'
        - title: Leaders
          about: "Raft groups that have a leader. The number is constant in a healthy cluster."
          unit: "short"
          kind: stat
          legend: 'groups'
          query: 'sum(quorate_raft_groups{SELF,role="leader"})'
        - title: Stopped replicas
          about: "Replicas that stopped because they are damaged or differ from the others."
          unit: "short"
          kind: stat
          alarm: 1
          legend: 'replicas'
          query: 'sum(quorate_raft_replicas_stopped{SELF})'
        - title: Overload level
          about: "0: normal. 1: publishers are paused. 2: connections are refused. 3: clients with the largest buffers are disconnected."
          unit: "short"
          kind: stat
          alarm: 1
          legend: 'level'
          query: 'max(quorate_overload_level{SELF})'
    - title: Traffic
      panels:
        - title: Connected clients
          about: "Connected clients per node."
          unit: "short"
          query: 'sum by (pod) (quorate_connections{SELF})'
        - title: Messages in and out
          about: "PUBLISH packets received from and sent to clients."
          unit: "ops"
          queries:
            received: 'sum by (job) (rate(quorate_publish_received_total{SELF}[$__rate_interval]))'
            delivered: 'sum by (job) (rate(quorate_publish_delivered_total{SELF}[$__rate_interval]))'
        - title: Acknowledgement latency
          about: "Time from reading a PUBLISH to sending its PUBACK or PUBREC."
          unit: "s"
          queries:
            p50: 'histogram_quantile(0.5, sum by (le) (rate(quorate_publish_ack_seconds_bucket{SELF}[$__rate_interval])))'
            p99: 'histogram_quantile(0.99, sum by (le) (rate(quorate_publish_ack_seconds_bucket{SELF}[$__rate_interval])))'
    - title: Resources
      panels:
        - title: CPU usage
          about: "100 % is one core."
          unit: "percentunit"
          query: 'sum by (pod) (rate(process_cpu_seconds_total{SELF}[$__rate_interval]))'
        - title: Memory usage
          about: "Share of the memory limit. At 70 % publishers are paused, and at 80 % connections are refused."
          unit: "percentunit"
          alarm: 0.7
          query: 'process_resident_memory_bytes{SELF} / (quorate_memory_limit_bytes{SELF} > 0)'
        - title: Disk usage
          about: "By default, writes that add data are refused at 90 %, unless 10 GiB are still free."
          unit: "percentunit"
          alarm: 0.9
          query: 'quorate_disk_used_bytes{SELF} / (quorate_disk_free_bytes{SELF} + quorate_disk_used_bytes{SELF})'
- name: messages
  title: Messages
  about: "Message rates, queues, drops and latency."
  rows:
    - title: Throughput
      panels:
        - title: Received by QoS
          about: "PUBLISH packets accepted from clients."
          unit: "ops"
          legend: 'QoS {{qos}}'
          query: 'sum by (qos) (rate(quorate_publish_received_total{SELF}[$__rate_interval]))'
        - title: Delivered by QoS
          about: "PUBLISH packets sent to clients."
          unit: "ops"
          legend: 'QoS {{qos}}'
          query: 'sum by (qos) (rate(quorate_publish_delivered_total{SELF}[$__rate_interval]))'
        - title: Dropped by reason
          about: "Messages that did not reach a subscriber."
          unit: "ops"
          legend: '{{reason}}'
          query: 'sum by (reason) (rate(quorate_publish_dropped_total{SELF}[$__rate_interval])) > 0'
        - title: Refused by reason
          about: "Messages that were not acknowledged. Their publishers can send them again."
          unit: "ops"
          legend: '{{reason}}'
          query: 'sum by (reason) (rate(quorate_publish_refused_total{SELF}[$__rate_interval])) > 0'
    - title: Declared queues and connectors
      panels:
        - title: Fullest backlogs
          about: "Use of the closer limit, also by dead letters. By default, publishers are refused at 100 %."
          unit: "percentunit"
          alarm: 0.8
          legend: '{{kind}} {{tenant}} {{name}}'
          query: 'topk(10, max by (kind, tenant, name) (quorate_backlog_fill_ratio{SELF}))'
        - title: Time until full
          about: "At the present growth. A backlog that does not grow is not shown."
          unit: "s"
          legend: '{{kind}} {{tenant}} {{name}}'
          query: 'bottomk(10, min by (kind, tenant, name) (quorate_backlog_full_in_seconds{SELF}))'
    - title: Queues
      panels:
        - title: Queued messages
          about: "Messages queued for sessions that are offline or behind."
          unit: "short"
          query: 'sum by (pod) (quorate_queued_messages{SELF})'
        - title: Queued bytes
          about: "Size of the queued messages."
          unit: "bytes"
          query: 'sum by (pod) (quorate_queued_bytes{SELF})'
        - title: Messages in flight
          about: "Unacknowledged QoS 1 and 2 messages between clients and the broker."
          unit: "short"
          legend: '{{dir}}'
          query: 'sum by (dir) (quorate_inflight_messages{SELF})'
        - title: Redeliveries
          about: "PUBLISH packets sent again after a reconnect."
          unit: "ops"
          query: 'sum by (pod) (rate(quorate_redeliveries_total{SELF}[$__rate_interval]))'
    - title: Shared groups
      panels:
        - title: Backlog of shared groups
          about: "Messages that no member has been given yet, including those in the parts of spread groups."
          unit: "short"
          query: 'sum by (pod) (quorate_shared_queued_messages{SELF})'
        - title: Spread groups
          about: "Groups that have exceeded shared.spread_rate, by the node that leads their home."
          unit: "short"
          query: 'sum by (pod) (quorate_shared_groups_spread{SELF})'
        - title: Parts of spread groups
          about: "Queues in other shards than a group's home. Nodes with more parts do more of the work."
          unit: "short"
          query: 'sum by (pod) (quorate_shared_group_parts{SELF})'
    - title: Pacing
      panels:
        - title: Pacing queues
          about: "Sessions and shared groups that are slowing their publishers."
          unit: "short"
          query: 'sum by (pod) (quorate_pacing_queues{SELF})'
        - title: Delayed acknowledgements
          about: "PUBACK and PUBREC packets delayed by pacing, per publisher's node."
          unit: "ops"
          query: 'sum by (pod) (rate(quorate_publish_paced_total{SELF}[$__rate_interval]))'
        - title: Mean pacing delay
          about: "Mean over the delayed acknowledgements. The maximum is mqtt.max_pace_delay."
          unit: "s"
          query: 'sum by (pod) (rate(quorate_publish_paced_seconds_total{SELF}[$__rate_interval])) / (sum by (pod) (rate(quorate_publish_paced_total{SELF}[$__rate_interval])) > 0)'
        - title: Evictions
          about: "Subscribers that were disconnected because their queue was full."
          unit: "short"
          query: 'sum by (pod) (increase(quorate_evictions_total{SELF}[$__rate_interval]))'
    - title: Queue budgets
      panels:
        - title: Budget usage
          about: "Above 100 % the largest queues refuse messages or are trimmed, or their clients are evicted."
          unit: "percentunit"
          alarm: 0.8
          legend: '{{pod}} {{budget}}'
          query: 'quorate_queue_budget_used_bytes{SELF} / (quorate_queue_budget_limit_bytes{SELF} > 0)'
        - title: Dropped by a budget
          about: "Messages dropped because a node exceeded a queue budget."
          unit: "ops"
          query: 'sum by (pod) (rate(quorate_publish_dropped_total{SELF,reason="queue_budget"}[$__rate_interval]))'
        - title: Oldest offline session
          about: "The longest time that a durable session has been offline. Sessions do not expire by default."
          unit: "s"
          query: 'quorate_oldest_offline_session_age_seconds{SELF}'
    - title: Latency
      panels:
        - title: End-to-end latency, p99
          about: "Sampled, for connected subscribers. Across nodes it includes their clock skew."
          unit: "s"
          legend: 'QoS {{qos}}'
          query: 'histogram_quantile(0.99, sum by (le, qos) (rate(quorate_end_to_end_delivery_seconds_bucket{SELF}[$__rate_interval])))'
        - title: Oldest undelivered message
          about: "Age of the oldest message in the queues of durable sessions."
          unit: "s"
          query: 'quorate_oldest_queued_age_seconds{SELF}'
    - title: Processing
      panels:
        - title: Acknowledgement latency by QoS, p99
          about: "Time from reading a PUBLISH to sending its PUBACK or PUBREC."
          unit: "s"
          legend: 'QoS {{qos}}'
          query: 'histogram_quantile(0.99, sum by (qos, le) (rate(quorate_publish_ack_seconds_bucket{SELF}[$__rate_interval])))'
        - title: Fan-out
          about: "Subscriptions matched per PUBLISH, sampled."
          unit: "short"
          queries:
            p50: 'histogram_quantile(0.5, sum by (le) (rate(quorate_routing_fanout_bucket{SELF}[$__rate_interval])))'
            p99: 'histogram_quantile(0.99, sum by (le) (rate(quorate_routing_fanout_bucket{SELF}[$__rate_interval])))'
        - title: Retained messages
          about: "Topics with a retained message."
          unit: "short"
          query: 'sum by (pod) (quorate_retained_messages{SELF})'
- name: waiting
  title: Queues, commands and tenants
  about: "Declared queues, commands, delayed messages and the quotas of tenants."
  rows:
    - title: Declared queues
      panels:
        - title: Jobs by state
          about: "Open jobs are with a worker, and retrying ones wait for their next attempt."
          unit: "short"
          legend: '{{tenant}} {{queue}} {{state}}'
          query: 'topk(20, sum by (tenant, queue, state) (quorate_declared_queue_messages{SELF,state!="dead"}))'
        - title: Oldest job
          about: "Among those that wait for a worker or a retry."
          unit: "s"
          alarm: 1800
          legend: '{{tenant}} {{queue}}'
          query: 'topk(10, max by (tenant, queue) (quorate_declared_queue_oldest_age_seconds{SELF}))'
        - title: Workers
          about: "Connected workers of the queues that have the fewest."
          unit: "short"
          legend: '{{tenant}} {{queue}}'
          query: 'bottomk(10, sum by (tenant, queue) (quorate_declared_queue_workers{SELF}))'
        - title: Workers with another filter
          about: "They have a queue's name, but get none of its jobs."
          unit: "short"
          legend: '{{tenant}} {{queue}}'
          query: 'sum by (tenant, queue) (quorate_declared_queue_stray_workers{SELF}) > 0'
        - title: Dead letters
          about: "Jobs that have used up their attempts."
          unit: "short"
          legend: '{{tenant}} {{queue}}'
          query: 'sum by (tenant, queue) (quorate_declared_queue_messages{SELF,state="dead"}) > 0'
        - title: Expired jobs
          about: "Jobs that were dropped for their age."
          unit: "ops"
          legend: '{{tenant}} {{queue}}'
          query: 'sum by (tenant, queue) (rate(quorate_declared_queue_expired_total{SELF}[$__rate_interval])) > 0'
    - title: Commands
      panels:
        - title: Open commands
          about: "Commands that wait for their device or its acknowledgement."
          unit: "short"
          legend: 'commands'
          query: 'sum(quorate_device_commands_open{SELF})'
        - title: Ended commands
          about: "Commands that were delivered, expired or were dropped."
          unit: "ops"
          legend: '{{outcome}}'
          query: 'sum by (outcome) (rate(quorate_device_commands_total{SELF}[$__rate_interval]))'
    - title: Delayed messages
      panels:
        - title: Room used
          about: "From 75 %, the largest publishers are refused."
          unit: "percentunit"
          alarm: 0.7
          query: 'quorate_delayed_messages_fill_ratio{SELF}'
        - title: Refused delayed messages
          about: "Their delays were invalid, or a limit was reached."
          unit: "ops"
          legend: 'refused'
          query: 'sum(rate(quorate_delayed_messages_refused_total{SELF}[$__rate_interval]))'
        - title: Overdue
          about: "Time since the earliest message that still waits was due."
          unit: "s"
          alarm: 300
          legend: 'overdue'
          query: 'max(quorate_delayed_messages_overdue_seconds{SELF})'
        - title: Denied delayed messages
          about: "They are due, and wait because an ACL rule denies them."
          unit: "short"
          legend: 'denied'
          query: 'sum(quorate_delayed_messages_denied{SELF})'
    - title: Tenants
      panels:
        - title: Fullest quotas
          about: "Use of the quotas to which tenants are closest."
          unit: "percentunit"
          alarm: 0.8
          legend: '{{tenant}} {{resource}}'
          query: 'topk(10, max by (tenant, resource) (quorate_tenant_usage{SELF} / quorate_tenant_quota{SELF}))'
        - title: Refusals by tenant
          about: "Connections and retained messages that a quota has refused."
          unit: "ops"
          legend: '{{tenant}}'
          query: 'sum by (tenant) (rate(quorate_tenant_refused_total{SELF}[$__rate_interval])) > 0'
- name: clients
  title: Clients and sessions
  about: "Connections, sessions, disconnects and refused clients."
  rows:
    - title: Connections
      panels:
        - title: Clients by protocol
          about: "Connected clients per MQTT version."
          unit: "short"
          legend: 'MQTT {{protocol}}'
          query: 'sum by (protocol) (quorate_connections{SELF})'
        - title: Sockets by transport
          about: "Open sockets per transport."
          unit: "short"
          legend: '{{transport}}'
          query: 'sum by (transport) (quorate_sockets{SELF})'
        - title: Sessions
          about: "Online and offline sessions."
          unit: "short"
          legend: '{{state}}'
          query: 'sum by (state) (quorate_sessions{SELF})'
        - title: Subscriptions
          about: "Subscriptions of all sessions."
          unit: "short"
          query: 'sum by (pod) (quorate_subscriptions{SELF})'
    - title: Connects and disconnects
      panels:
        - title: Connects by result
          about: "CONNECT packets per second."
          unit: "ops"
          legend: '{{result}}'
          query: 'sum by (result) (rate(quorate_connects_total{SELF}[$__rate_interval]))'
        - title: Disconnects by reason
          about: "Closed connections per second."
          unit: "ops"
          legend: '{{reason}}'
          query: 'sum by (reason) (rate(quorate_disconnects_total{SELF}[$__rate_interval])) > 0'
        - title: Session takeovers
          about: "A client ID connected again. A steady rate means that two clients share an ID."
          unit: "ops"
          legend: '{{scope}}'
          query: 'sum by (scope) (rate(quorate_session_takeovers_total{SELF}[$__rate_interval]))'
    - title: Refusals and throttling
      panels:
        - title: Logins
          about: "Authentication attempts by result."
          unit: "ops"
          legend: '{{result}}'
          query: 'sum by (result) (rate(quorate_auth_total{SELF}[$__rate_interval]))'
        - title: Limits reached
          about: "How often a limit throttled or refused a client."
          unit: "ops"
          legend: '{{limit}}'
          query: 'sum by (limit) (rate(quorate_throttled_total{SELF}[$__rate_interval])) > 0'
        - title: Protocol errors
          about: "MQTT protocol violations by clients."
          unit: "ops"
          legend: '{{reason}}'
          query: 'sum by (reason) (rate(quorate_protocol_errors_total{SELF}[$__rate_interval])) > 0'
        - title: Failed TLS handshakes
          about: "Failed handshakes by reason."
          unit: "ops"
          legend: '{{reason}}'
          query: 'sum by (reason) (rate(quorate_tls_handshake_failures_total{SELF}[$__rate_interval]))'
    - title: Listeners
      panels:
        - title: Open sockets
          about: "Open sockets per listener."
          unit: "short"
          legend: '{{listener}}'
          query: 'sum by (listener) (quorate_listener_sockets{SELF})'
        - title: Accepted sockets
          about: "New sockets per second and listener."
          unit: "ops"
          legend: '{{listener}}'
          query: 'sum by (listener) (rate(quorate_listener_accepted_total{SELF}[$__rate_interval]))'
        - title: Dropped datagrams
          about: "Datagrams per second that MQTT-SN and QUIC listeners dropped, by reason."
          unit: "ops"
          legend: '{{reason}}'
          query: 'sum by (reason) (rate(quorate_datagrams_dropped_total{SELF}[$__rate_interval])) > 0'
        - title: Session resume latency, p99
          about: "Time from accepting the socket to sending CONNACK."
          unit: "s"
          query: 'histogram_quantile(0.99, sum by (le, pod) (rate(quorate_session_resume_seconds_bucket{SELF}[$__rate_interval])))'
- name: consensus
  title: Consensus and disk
  about: "Raft leaders, commit latency and storage."
  rows:
    - title: Leaders
      panels:
        - title: Leaders per node
          about: "Leaders are spread evenly while all nodes are up."
          unit: "short"
          query: 'quorate_raft_groups{SELF,role="leader"}'
        - title: Candidates
          about: "Raft groups in which this node is running an election."
          unit: "short"
          query: 'quorate_raft_groups{SELF,role="candidate"}'
        - title: Leader changes
          about: "Leader changes observed in all Raft groups."
          unit: "ops"
          query: 'sum by (pod) (rate(quorate_raft_leader_changes_total{SELF}[$__rate_interval]))'
    - title: Latency
      panels:
        - title: Commit latency, p99
          about: "Time from proposal to commit."
          unit: "s"
          query: 'histogram_quantile(0.99, sum by (pod, le) (rate(quorate_raft_commit_seconds_bucket{SELF}[$__rate_interval])))'
        - title: Fsync time, p99
          about: "Time to write and sync the Raft log, which all groups share."
          unit: "s"
          alarm: 0.1
          query: 'histogram_quantile(0.99, sum by (pod, le) (rate(quorate_raft_fsync_seconds_bucket{SELF}[$__rate_interval])))'
        - title: Apply time, p99
          about: "Time to apply a batch of committed entries."
          unit: "s"
          query: 'histogram_quantile(0.99, sum by (pod, le) (rate(quorate_raft_apply_seconds_bucket{SELF}[$__rate_interval])))'
    - title: Load
      panels:
        - title: Proposals
          about: "Raft entries proposed per second."
          unit: "ops"
          query: 'sum by (pod) (rate(quorate_raft_proposals_total{SELF}[$__rate_interval]))'
        - title: Pending proposals
          about: "Entries proposed but not yet applied."
          unit: "short"
          query: 'quorate_raft_proposals_pending{SELF}'
        - title: Entries per sync
          about: "Median number of entries that share one sync."
          unit: "short"
          query: 'histogram_quantile(0.5, sum by (pod, le) (rate(quorate_wal_batch_entries_bucket{SELF}[$__rate_interval])))'
        - title: Free disk space
          about: "Free space on the file system of the data directory."
          unit: "bytes"
          query: 'quorate_disk_free_bytes{SELF}'
    - title: Storage
      panels:
        - title: Compaction time
          about: "Share of the time spent in compactions."
          unit: "percentunit"
          query: 'sum by (pod) (rate(quorate_compaction_seconds_sum{SELF}[$__rate_interval]))'
        - title: WAL files
          about: "A growing number means that flushes are not keeping up."
          unit: "short"
          query: 'quorate_wal_segments{SELF}'
        - title: Buffers and caches
          about: "Memory usage by purpose."
          unit: "bytes"
          legend: '{{kind}}'
          query: 'sum by (kind) (quorate_memory_used_bytes{SELF})'
- name: links
  title: Links between nodes
  about: "Connectivity, latency and traffic between the nodes."
  rows:
    - title: Connectivity
      panels:
        - title: Open streams
          about: "A healthy node has one stream of each class to every other node."
          unit: "short"
          legend: '{{pod}} {{class}}'
          query: 'sum by (pod, class) (quorate_link_streams_out{SELF})'
        - title: Round-trip time, p99
          about: "Measured on the consensus streams."
          unit: "s"
          query: 'histogram_quantile(0.99, sum by (pod, le) (rate(quorate_link_rtt_seconds_bucket{SELF,class="consensus"}[$__rate_interval])))'
        - title: Stream resets
          about: "Closed streams by reason."
          unit: "ops"
          legend: '{{reason}}'
          query: 'sum by (reason) (rate(quorate_link_reset_total{SELF}[$__rate_interval])) > 0'
    - title: Traffic
      panels:
        - title: Bytes sent
          about: "Bytes per second by stream class."
          unit: "Bps"
          legend: '{{class}}'
          query: 'sum by (class) (rate(quorate_link_bytes_sent_total{SELF}[$__rate_interval]))'
        - title: Send queues
          about: "Queued bytes by stream class."
          unit: "bytes"
          legend: '{{class}}'
          query: 'sum by (class) (quorate_link_send_queue_bytes{SELF})'
        - title: Send queue overflows
          about: "Items dropped or refused because a send queue was full. Raft resends dropped items."
          unit: "ops"
          legend: '{{class}}'
          query: 'sum by (class) (rate(quorate_link_full_total{SELF}[$__rate_interval]))'
    - title: Node pairs
      panels:
        - title: Link status
          about: "1 if all streams are open in both directions."
          unit: "short"
          legend: '{{pod}} to {{peer}}'
          query: 'quorate_link_up{SELF}'
        - title: Latest round-trip time
          about: "Measured on the consensus stream."
          unit: "s"
          legend: '{{pod}} to {{peer}}'
          query: 'quorate_peer_rtt_seconds{SELF}'
        - title: Clock skew
          about: "Clock difference between two nodes, beyond what the round-trip time explains."
          unit: "s"
          legend: '{{pod}} to {{peer}}'
          query: 'abs(quorate_clock_skew_seconds{SELF})'
- name: nodes
  title: Nodes
  about: "Utilization, saturation and errors of each node."
  rows:
    - title: Utilization
      panels:
        - title: CPU usage
          about: "100 % is one core."
          unit: "percentunit"
          query: 'sum by (pod) (rate(process_cpu_seconds_total{SELF}[$__rate_interval]))'
        - title: Event loop utilization
          about: "Sum over a node's event loops. 100 % is one fully busy loop."
          unit: "percentunit"
          query: 'sum by (pod) (rate(quorate_event_loop_busy_seconds_total{SELF}[$__rate_interval]))'
        - title: Memory
          about: "Resident memory of the process."
          unit: "bytes"
          query: 'process_resident_memory_bytes{SELF}'
        - title: File descriptors
          about: "Open file descriptors. Each connection needs one."
          unit: "short"
          query: 'process_open_fds{SELF}'
    - title: Saturation
      panels:
        - title: Event loop delay, p99
          about: "How late the timers of the event loops fire."
          unit: "s"
          alarm: 0.1
          query: 'histogram_quantile(0.99, sum by (pod, le) (rate(quorate_event_loop_delay_seconds_bucket{SELF}[$__rate_interval])))'
        - title: Inter-thread queues
          about: "Items waiting between threads, by stage."
          unit: "short"
          legend: '{{stage}}'
          query: 'sum by (stage) (quorate_queue_depth{SELF})'
        - title: Output buffers
          about: "Bytes waiting to be written to clients."
          unit: "bytes"
          query: 'sum by (pod) (quorate_output_buffered_bytes{SELF})'
    - title: Errors
      panels:
        - title: Logged errors and warnings
          about: "Log lines per second, by level."
          unit: "ops"
          legend: '{{level}}'
          query: 'sum by (level) (rate(quorate_log_messages_total{SELF,level=~"error|warn"}[$__rate_interval]))'
        - title: Storage errors
          about: "Failed storage operations by type."
          unit: "ops"
          legend: '{{op}}'
          query: 'sum by (op) (rate(quorate_storage_errors_total{SELF}[$__rate_interval]))'
        - title: Uptime
          about: "Time since the process started."
          unit: "s"
          query: 'time() - process_start_time_seconds{SELF}'
- name: upgrade
  title: Upgrade and drain
  about: "Whether another node can be stopped safely, and the progress of drains and replica moves."
  rows:
    - title: Safety
      panels:
        - title: Spare voters
          about: "Voters that can fail before a Raft group loses its quorum. At 0, do not stop a node."
          unit: "short"
          query: 'quorate_raft_spare_voters{SELF}'
        - title: Leaderless groups
          about: "Raft groups without a known leader, as each node sees them."
          unit: "short"
          query: 'quorate_raft_leaderless_groups{SELF}'
        - title: Under-replicated groups
          about: "Raft groups with too few reachable voters, as each node sees them."
          unit: "short"
          query: 'quorate_raft_under_replicated_groups{SELF}'
        - title: Versions
          about: "Number of nodes per version."
          unit: "short"
          legend: '{{version}}'
          query: 'count by (version) (quorate_build_info{SELF})'
    - title: Draining
      panels:
        - title: Nodes by state
          about: "Nodes that are draining or leaving on command, or stopping after a signal."
          unit: "short"
          legend: '{{state}}'
          query: 'sum by (state) (quorate_drain_state{SELF})'
        - title: Remaining leaders
          about: "Leaders still on nodes that are draining, leaving or stopping."
          unit: "short"
          query: 'quorate_drain_remaining_leaders{SELF}'
        - title: Remaining clients
          about: "Clients still on nodes that are draining, leaving or stopping."
          unit: "short"
          query: 'quorate_drain_remaining_sessions{SELF}'
        - title: Leader transfers
          about: "Leader transfers by result."
          unit: "ops"
          legend: '{{result}}'
          query: 'sum by (result) (rate(quorate_raft_transfer_total{SELF}[$__rate_interval]))'
    - title: Moving replicas
      panels:
        - title: Groups being rebalanced
          about: "Raft groups whose replicas are not yet on their target nodes."
          unit: "short"
          query: 'quorate_rebalance_pending_groups{SELF}'
        - title: Snapshots
          about: "Snapshot transfers that succeeded or failed."
          unit: "ops"
          legend: '{{result}}'
          query: 'sum by (result) (rate(quorate_raft_snapshot_total{SELF}[$__rate_interval]))'
        - title: Snapshot traffic
          about: "Snapshot bytes received and sent."
          unit: "Bps"
          legend: '{{dir}}'
          query: 'sum by (dir) (rate(quorate_raft_snapshot_bytes_total{SELF}[$__rate_interval]))'
- name: connectors
  title: Connectors
  about: "State, backlog and losses of bridges, sinks and gateways."
  rows:
    - title: State
      panels:
        - title: Partitions by state
          about: "Partitions of each connector in each state."
          unit: "short"
          legend: '{{connector}} {{state}}'
          query: 'sum by (connector, state) (quorate_connector_state{SELF}) > 0'
        - title: Partitions without a node
          about: "Partitions whose session no node holds. Their queues go on filling."
          unit: "short"
          legend: '{{connector}}'
          query: 'sum by (connector) (1 - quorate_connector_attached{SELF})'
        - title: Retries
          about: "Failed attempts to connect or to write."
          unit: "ops"
          legend: '{{connector}}'
          query: 'sum by (connector) (rate(quorate_connector_retries_total{SELF}[$__rate_interval]))'
    - title: Traffic
      panels:
        - title: Sent
          about: "Messages that the remote system has confirmed."
          unit: "ops"
          legend: '{{connector}}'
          query: 'sum by (connector) (rate(quorate_connector_sent_total{SELF}[$__rate_interval]))'
        - title: Received
          about: "Messages from the remote system that the broker accepted."
          unit: "ops"
          legend: '{{connector}}'
          query: 'sum by (connector) (rate(quorate_connector_received_total{SELF}[$__rate_interval]))'
        - title: Filtered
          about: "Messages skipped by a condition or by loop prevention."
          unit: "ops"
          legend: '{{connector}}'
          query: 'sum by (connector) (rate(quorate_connector_filtered_total{SELF}[$__rate_interval]))'
        - title: Outputs
          about: "Messages that rules have published."
          unit: "ops"
          legend: '{{connector}}'
          query: 'sum by (connector) (rate(quorate_connector_outputs_total{SELF}[$__rate_interval]))'
    - title: Backlog
      panels:
        - title: Lag
          about: "Messages that wait for the remote system."
          unit: "short"
          legend: '{{connector}}'
          query: 'sum by (connector) (quorate_connector_queued_messages{SELF})'
        - title: Age
          about: "Age of the oldest queued message."
          unit: "s"
          legend: '{{connector}}'
          query: 'max by (connector) (quorate_connector_oldest_queued_seconds{SELF})'
        - title: Queue fill
          about: "Share of its limits that the fullest partition uses."
          unit: "percentunit"
          queries:
            '{{connector}} bytes': 'max by (connector) (quorate_connector_queued_bytes{SELF} / quorate_connector_queue_limit_bytes{SELF})'
            '{{connector}} messages': 'max by (connector) (quorate_connector_queued_messages{SELF} / quorate_connector_queue_limit_messages{SELF})'
    - title: Losses
      panels:
        - title: Dropped
          about: "Messages that a full queue dropped or refused, and messages that the connector could not pass on."
          unit: "ops"
          queries:
            '{{connector}} queue full': 'sum by (connector) (rate(quorate_connector_queue_dropped_total{SELF}[$__rate_interval]))'
            '{{connector}} not passed on': 'sum by (connector) (rate(quorate_connector_dropped_total{SELF}[$__rate_interval]))'
        - title: Dead letters
          about: "Rejected or skipped messages."
          unit: "ops"
          legend: '{{connector}}'
          query: 'sum by (connector) (rate(quorate_connector_dead_letters_total{SELF}[$__rate_interval]))'
        - title: Dead letters kept
          about: "Dead letters that wait to be redriven or purged."
          unit: "short"
          legend: '{{connector}}'
          query: 'sum by (connector) (quorate_connector_dead_letter_queue_messages{SELF})'
        - title: Remote sessions lost
          about: "Times in the last hour that a remote broker had lost a bridge's session."
          unit: "short"
          legend: '{{connector}}'
          query: 'sum by (connector) (increase(quorate_connector_remote_sessions_lost_total{SELF}[1h]))'
    - title: Histories
      panels:
        - title: History size
          about: "Size of each history, as history.bytes counts it."
          unit: "bytes"
          legend: '{{connector}}'
          query: 'max by (connector) (quorate_history_bytes{SELF})'
        - title: Time covered
          about: "Age of the oldest recorded message."
          unit: "s"
          legend: '{{connector}}'
          query: 'max by (connector) (quorate_history_oldest_seconds{SELF})'
        - title: Deleted early
          about: "Messages deleted in the last hour before they had reached history.age."
          unit: "short"
          legend: '{{connector}} {{reason}}'
          query: 'max by (connector, reason) (increase(quorate_history_dropped_total{SELF,reason!="age"}[1h]))'
