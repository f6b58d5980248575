# The Grafana dashboards in short form; templates/_monitoring.tpl makes them whole. SELF stands for what
# the variables of a dashboard choose.
- name: overview
  title: Overview
  about: "Is the cluster whole, how much does it do, how near is a limit?"
  rows:
    - title: Health
      panels:
        - title: Nodes that serve
          about: "Nodes that take clients."
          unit: "short"
          kind: stat
          legend: 'nodes'
          query: 'sum(quorate_ready{SELF})'
        - title: Leaders
          about: "Shards and system groups with a leader; constant in a healthy cluster."
          unit: "short"
          kind: stat
          legend: 'groups'
          query: 'sum(quorate_raft_groups{SELF,role="leader"})'
        - title: Stopped replicas
          about: "Damaged or differing replicas; they take no part."
          unit: "short"
          kind: stat
          alarm: 1
          legend: 'replicas'
          query: 'sum(quorate_raft_replicas_stopped{SELF})'
        - title: Overload
          about: "0: none, 1: publishers wait, 2: connects are refused, 3: buffers are closed."
          unit: "short"
          kind: stat
          alarm: 1
          legend: 'level'
          query: 'max(quorate_overload_level{SELF})'
    - title: Traffic
      panels:
        - title: Connected clients
          about: "By node."
          unit: "short"
          query: 'sum by (pod) (quorate_connections{SELF})'
        - title: Messages in and out
          about: "PUBLISH packets of clients and to clients."
          unit: "ops"
          queries:
            received: 'sum by (job) (rate(quorate_publish_received_total{SELF}[$__rate_interval]))'
            delivered: 'sum by (job) (rate(quorate_publish_delivered_total{SELF}[$__rate_interval]))'
        - title: Time to acknowledge
          about: "From reading a PUBLISH to its PUBACK or PUBREC."
          unit: "s"
          queries:
            p50: 'histogram_quantile(0.5, sum by (le) (rate(quorate_publish_ack_seconds_bucket{SELF}[$__rate_interval])))'
            p99: 'histogram_quantile(0.99, sum by (le) (rate(quorate_publish_ack_seconds_bucket{SELF}[$__rate_interval])))'
    - title: Room
      panels:
        - title: Processor
          about: "Processors in use."
          unit: "percentunit"
          query: 'sum by (pod) (rate(process_cpu_seconds_total{SELF}[$__rate_interval]))'
        - title: Memory of its limit
          about: "At 70 % publishers wait, at 80 % connects are refused."
          unit: "percentunit"
          alarm: 0.7
          query: 'process_resident_memory_bytes{SELF} / (quorate_memory_limit_bytes{SELF} > 0)'
        - title: Disk in use
          about: "At 90 % what grows the data is refused."
          unit: "percentunit"
          alarm: 0.9
          query: 'quorate_disk_used_bytes{SELF} / (quorate_disk_free_bytes{SELF} + quorate_disk_used_bytes{SELF})'
- name: messages
  title: Messages
  about: "What comes in, what goes out, what waits, what is lost and why."
  rows:
    - title: Flow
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
    - title: Waiting
      panels:
        - title: Queued messages
          about: "For sessions that are away or behind."
          unit: "short"
          query: 'sum by (pod) (quorate_queued_messages{SELF})'
        - title: Queued bytes
          about: "The same in bytes."
          unit: "bytes"
          query: 'sum by (pod) (quorate_queued_bytes{SELF})'
        - title: Unacknowledged
          about: "Messages of QoS 1 and 2 between client and broker."
          unit: "short"
          legend: '{{dir}}'
          query: 'sum by (dir) (quorate_inflight_messages{SELF})'
        - title: Redeliveries
          about: "PUBLISH packets sent again after a reconnect."
          unit: "ops"
          query: 'sum by (pod) (rate(quorate_redeliveries_total{SELF}[$__rate_interval]))'
    - title: Pacing
      panels:
        - title: Queues that pace
          about: "Sessions and shared groups that are slowing their publishers."
          unit: "short"
          query: 'sum by (pod) (quorate_pacing_queues{SELF})'
        - title: Delayed acknowledgements
          about: "PUBACK and PUBREC packets that were held, by the publisher's node."
          unit: "ops"
          query: 'sum by (pod) (rate(quorate_publish_paced_total{SELF}[$__rate_interval]))'
        - title: Mean pacing delay
          about: "Of the acknowledgements that were held; at most mqtt.max_pace_delay."
          unit: "s"
          query: 'sum by (pod) (rate(quorate_publish_paced_seconds_total{SELF}[$__rate_interval])) / (sum by (pod) (rate(quorate_publish_paced_total{SELF}[$__rate_interval])) > 0)'
        - title: Evictions
          about: "Subscribers that were disconnected because their queue was full."
          unit: "short"
          query: 'sum by (pod) (increase(quorate_evictions_total{SELF}[$__rate_interval]))'
    - title: Queue budgets
      panels:
        - title: Budgets in use
          about: "Above 100 % the largest queues are trimmed or their clients are evicted."
          unit: "percentunit"
          alarm: 0.8
          legend: '{{pod}} {{budget}}'
          query: 'quorate_queue_budget_used_bytes{SELF} / (quorate_queue_budget_limit_bytes{SELF} > 0)'
        - title: Dropped by a budget
          about: "Messages that were dropped or refused because a node had no room."
          unit: "ops"
          query: 'sum by (pod) (rate(quorate_publish_dropped_total{SELF,reason="queue_budget"}[$__rate_interval]))'
        - title: Longest time offline
          about: "Of a durable session. Sessions do not expire by default."
          unit: "s"
          query: 'quorate_oldest_offline_session_age_seconds{SELF}'
    - title: Delay
      panels:
        - title: From publisher to subscriber, p99
          about: "Of a sample, for subscribers that are connected. Across nodes as good as their clocks."
          unit: "s"
          legend: 'QoS {{qos}}'
          query: 'histogram_quantile(0.99, sum by (le, qos) (rate(quorate_end_to_end_delivery_seconds_bucket{SELF}[$__rate_interval])))'
        - title: Oldest undelivered message
          about: "In the queues of durable sessions."
          unit: "s"
          query: 'quorate_oldest_queued_age_seconds{SELF}'
    - title: Effort
      panels:
        - title: Time to acknowledge by QoS
          about: "99th percentile."
          unit: "s"
          legend: 'QoS {{qos}}'
          query: 'histogram_quantile(0.99, sum by (qos, le) (rate(quorate_publish_ack_seconds_bucket{SELF}[$__rate_interval])))'
        - title: Receivers of a message
          about: "Subscriptions that a PUBLISH matched; sampled."
          unit: "short"
          queries:
            p50: 'histogram_quantile(0.5, sum by (le) (rate(quorate_routing_fanout_bucket{SELF}[$__rate_interval])))'
            p99: 'histogram_quantile(0.99, sum by (le) (rate(quorate_routing_fanout_bucket{SELF}[$__rate_interval])))'
        - title: Retained messages
          about: "Topics with a retained message."
          unit: "short"
          query: 'sum by (pod) (quorate_retained_messages{SELF})'
- name: clients
  title: Clients and sessions
  about: "Who connects, who leaves and why, who was refused."
  rows:
    - title: Connections
      panels:
        - title: By protocol
          about: "Connected clients."
          unit: "short"
          legend: 'MQTT {{protocol}}'
          query: 'sum by (protocol) (quorate_connections{SELF})'
        - title: By transport
          about: "Open sockets."
          unit: "short"
          legend: '{{transport}}'
          query: 'sum by (transport) (quorate_sockets{SELF})'
        - title: Sessions
          about: "With and without their client."
          unit: "short"
          legend: '{{state}}'
          query: 'sum by (state) (quorate_sessions{SELF})'
        - title: Subscriptions
          about: "Of all sessions."
          unit: "short"
          query: 'sum by (pod) (quorate_subscriptions{SELF})'
    - title: Coming and going
      panels:
        - title: Connects by result
          about: "CONNECT packets."
          unit: "ops"
          legend: '{{result}}'
          query: 'sum by (result) (rate(quorate_connects_total{SELF}[$__rate_interval]))'
        - title: Ends by reason
          about: "Ended connections."
          unit: "ops"
          legend: '{{reason}}'
          query: 'sum by (reason) (rate(quorate_disconnects_total{SELF}[$__rate_interval])) > 0'
        - title: Takeovers
          about: "The same client id connected again; steady ones are two clients with one id."
          unit: "ops"
          legend: '{{scope}}'
          query: 'sum by (scope) (rate(quorate_session_takeovers_total{SELF}[$__rate_interval]))'
    - title: Refused and slowed down
      panels:
        - title: Logins
          about: "By result."
          unit: "ops"
          legend: '{{result}}'
          query: 'sum by (result) (rate(quorate_auth_total{SELF}[$__rate_interval]))'
        - title: Limits reached
          about: "Times a limit slowed down or refused a client."
          unit: "ops"
          legend: '{{limit}}'
          query: 'sum by (limit) (rate(quorate_throttled_total{SELF}[$__rate_interval])) > 0'
        - title: Protocol errors
          about: "Violations by clients."
          unit: "ops"
          legend: '{{reason}}'
          query: 'sum by (reason) (rate(quorate_protocol_errors_total{SELF}[$__rate_interval])) > 0'
        - title: Failed TLS handshakes
          about: "By reason."
          unit: "ops"
          legend: '{{reason}}'
          query: 'sum by (reason) (rate(quorate_tls_handshake_failures_total{SELF}[$__rate_interval]))'
    - title: Listeners
      panels:
        - title: Sockets
          about: "Open, by listener."
          unit: "short"
          legend: '{{listener}}'
          query: 'sum by (listener) (quorate_listener_sockets{SELF})'
        - title: Accepted
          about: "New sockets, by listener."
          unit: "ops"
          legend: '{{listener}}'
          query: 'sum by (listener) (rate(quorate_listener_accepted_total{SELF}[$__rate_interval]))'
        - title: Resuming a session, p99
          about: "From the accept to CONNACK."
          unit: "s"
          query: 'histogram_quantile(0.99, sum by (le, pod) (rate(quorate_session_resume_seconds_bucket{SELF}[$__rate_interval])))'
- name: consensus
  title: Consensus and disk
  about: "Why an acknowledgement takes as long as it does."
  rows:
    - title: Leaders
      panels:
        - title: Led groups
          about: "They are spread evenly while all nodes run."
          unit: "short"
          query: 'quorate_raft_groups{SELF,role="leader"}'
        - title: Candidates
          about: "Groups that look for a leader."
          unit: "short"
          query: 'quorate_raft_groups{SELF,role="candidate"}'
        - title: Changes of leader
          about: "Seen over all groups."
          unit: "ops"
          query: 'sum by (pod) (rate(quorate_raft_leader_changes_total{SELF}[$__rate_interval]))'
    - title: Time
      panels:
        - title: Commit
          about: "From proposal to commit, 99th percentile."
          unit: "s"
          query: 'histogram_quantile(0.99, sum by (pod, le) (rate(quorate_raft_commit_seconds_bucket{SELF}[$__rate_interval])))'
        - title: Write and sync
          about: "Of the log of all groups, 99th percentile."
          unit: "s"
          alarm: 0.1
          query: 'histogram_quantile(0.99, sum by (pod, le) (rate(quorate_raft_fsync_seconds_bucket{SELF}[$__rate_interval])))'
        - title: Apply
          about: "A batch of committed entries, 99th percentile."
          unit: "s"
          query: 'histogram_quantile(0.99, sum by (pod, le) (rate(quorate_raft_apply_seconds_bucket{SELF}[$__rate_interval])))'
    - title: Load
      panels:
        - title: Entries
          about: "Proposed entries."
          unit: "ops"
          query: 'sum by (pod) (rate(quorate_raft_proposals_total{SELF}[$__rate_interval]))'
        - title: Entries that wait
          about: "Proposed and not yet applied."
          unit: "short"
          query: 'quorate_raft_proposals_pending{SELF}'
        - title: Entries a sync
          about: "Entries that shared one sync, median."
          unit: "short"
          query: 'histogram_quantile(0.5, sum by (pod, le) (rate(quorate_wal_batch_entries_bucket{SELF}[$__rate_interval])))'
        - title: Free disk
          about: "Of the file system with the data."
          unit: "bytes"
          query: 'quorate_disk_free_bytes{SELF}'
    - title: Store
      panels:
        - title: Time in compactions
          about: "Seconds a second."
          unit: "percentunit"
          query: 'sum by (pod) (rate(quorate_compaction_seconds_sum{SELF}[$__rate_interval]))'
        - title: Files of the write-ahead log
          about: "Many: flushes do not keep up."
          unit: "short"
          query: 'quorate_wal_segments{SELF}'
        - title: Buffers and caches
          about: "Memory by what it is for."
          unit: "bytes"
          legend: '{{kind}}'
          query: 'sum by (kind) (quorate_memory_used_bytes{SELF})'
- name: links
  title: Links between nodes
  about: "Do the nodes reach each other, how fast, how much do they say?"
  rows:
    - title: Reach
      panels:
        - title: Open streams
          about: "One of each class to every other node."
          unit: "short"
          legend: '{{pod}} {{class}}'
          query: 'sum by (pod, class) (quorate_link_streams_out{SELF})'
        - title: Round trip
          about: "99th percentile."
          unit: "s"
          query: 'histogram_quantile(0.99, sum by (pod, le) (rate(quorate_link_rtt_seconds_bucket{SELF,class="consensus"}[$__rate_interval])))'
        - title: Ended streams
          about: "By reason."
          unit: "ops"
          legend: '{{reason}}'
          query: 'sum by (reason) (rate(quorate_link_reset_total{SELF}[$__rate_interval])) > 0'
    - title: Traffic
      panels:
        - title: Sent
          about: "By class."
          unit: "Bps"
          legend: '{{class}}'
          query: 'sum by (class) (rate(quorate_link_bytes_sent_total{SELF}[$__rate_interval]))'
        - title: Waiting to be sent
          about: "By class."
          unit: "bytes"
          legend: '{{class}}'
          query: 'sum by (class) (quorate_link_send_queue_bytes{SELF})'
        - title: Full queues
          about: "Items dropped (consensus sends again) or refused."
          unit: "ops"
          legend: '{{class}}'
          query: 'sum by (class) (rate(quorate_link_full_total{SELF}[$__rate_interval]))'
    - title: Each pair
      panels:
        - title: Links that are up
          about: "1: all streams in both directions."
          unit: "short"
          legend: '{{pod}} to {{peer}}'
          query: 'quorate_link_up{SELF}'
        - title: Last round trip
          about: "On the stream of consensus."
          unit: "s"
          legend: '{{pod}} to {{peer}}'
          query: 'quorate_peer_rtt_seconds{SELF}'
        - title: Clock skew
          about: "What a round trip does not explain."
          unit: "s"
          legend: '{{pod}} to {{peer}}'
          query: 'abs(quorate_clock_skew_seconds{SELF})'
- name: nodes
  title: Nodes
  about: "Use, saturation and errors of each process."
  rows:
    - title: Use
      panels:
        - title: Processor
          about: "Processors in use."
          unit: "percentunit"
          query: 'sum by (pod) (rate(process_cpu_seconds_total{SELF}[$__rate_interval]))'
        - title: Busy front-ends
          about: "Sum over the loops of a node."
          unit: "percentunit"
          query: 'sum by (pod) (rate(quorate_event_loop_busy_seconds_total{SELF}[$__rate_interval]))'
        - title: Memory
          about: "Resident."
          unit: "bytes"
          query: 'process_resident_memory_bytes{SELF}'
        - title: File descriptors
          about: "Each connection is one."
          unit: "short"
          query: 'process_open_fds{SELF}'
    - title: Saturation
      panels:
        - title: Late loops
          about: "How late timers fire, 99th percentile."
          unit: "s"
          alarm: 0.1
          query: 'histogram_quantile(0.99, sum by (pod, le) (rate(quorate_event_loop_delay_seconds_bucket{SELF}[$__rate_interval])))'
        - title: Mailboxes
          about: "Items that wait between threads."
          unit: "short"
          legend: '{{stage}}'
          query: 'sum by (stage) (quorate_queue_depth{SELF})'
        - title: Output buffers
          about: "What waits to be written to clients."
          unit: "bytes"
          query: 'sum by (pod) (quorate_output_buffered_bytes{SELF})'
    - title: Errors
      panels:
        - title: Logged errors and warnings
          about: "Lines of the log."
          unit: "ops"
          legend: '{{level}}'
          query: 'sum by (level) (rate(quorate_log_messages_total{SELF,level=~"error|warn"}[$__rate_interval]))'
        - title: Storage errors
          about: "By operation."
          unit: "ops"
          legend: '{{op}}'
          query: 'sum by (op) (rate(quorate_storage_errors_total{SELF}[$__rate_interval]))'
        - title: Uptime
          about: "Since the process started."
          unit: "s"
          query: 'time() - process_start_time_seconds{SELF}'
- name: upgrade
  title: Upgrade and drain
  about: "May the next node go, and how far is the one that is going?"
  rows:
    - title: Safety
      panels:
        - title: Voters to spare
          about: "0: stop no node."
          unit: "short"
          query: 'quorate_raft_spare_voters{SELF}'
        - title: Groups without a leader
          about: "As each node sees it."
          unit: "short"
          query: 'quorate_raft_leaderless_groups{SELF}'
        - title: Groups that lack replicas
          about: "As each node sees it: fewer voters are reachable than the group should have."
          unit: "short"
          query: 'quorate_raft_under_replicated_groups{SELF}'
        - title: Versions
          about: "Nodes that run each."
          unit: "short"
          legend: '{{version}}'
          query: 'count by (version) (quorate_build_info{SELF})'
    - title: Draining
      panels:
        - title: Nodes by state
          about: "Draining and leaving by order, stopping by a signal."
          unit: "short"
          legend: '{{state}}'
          query: 'sum by (state) (quorate_drain_state{SELF})'
        - title: Leaders left
          about: "On nodes that are to serve no more."
          unit: "short"
          query: 'quorate_drain_remaining_leaders{SELF}'
        - title: Clients left
          about: "On nodes that are to serve no more."
          unit: "short"
          query: 'quorate_drain_remaining_sessions{SELF}'
        - title: Hand-overs
          about: "Of leaderships."
          unit: "ops"
          legend: '{{result}}'
          query: 'sum by (result) (rate(quorate_raft_transfer_total{SELF}[$__rate_interval]))'
    - title: Moving replicas
      panels:
        - title: Groups on their way
          about: "Not yet where they are to be."
          unit: "short"
          query: 'quorate_rebalance_pending_groups{SELF}'
        - title: Snapshots
          about: "Installed, or given up."
          unit: "ops"
          legend: '{{result}}'
          query: 'sum by (result) (rate(quorate_raft_snapshot_total{SELF}[$__rate_interval]))'
        - title: Snapshot traffic
          about: "Received and sent."
          unit: "Bps"
          legend: '{{dir}}'
          query: 'sum by (dir) (rate(quorate_raft_snapshot_bytes_total{SELF}[$__rate_interval]))'
