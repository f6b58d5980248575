// Every metric of the server, one row each: the enum, the table and the exported text are all made
// from these rows, so they cannot drift apart. Long, because it is one table.
//
// A row is METRIC(enumerator, kind, unit, name, label, help). Names follow Prometheus: base units,
// counters end in _total. A label is an enum below, so its cardinality is fixed here and each value
// is exported from the start at 0. Two labels are written as one: key "action,result", values such
// as "publish,denied". Client ids, topics and users are never labels.
//
// kind: Counter only rises; Gauge may fall, and the shards' values add up; CounterSet and GaugeSet
// are written whole by one place at the time of a scrape; Histogram has the buckets of its unit.
// unit: None; Seconds, recorded in nanoseconds; Bytes; Items, a count with buckets of its own.
#pragma once

// clang-format off
#define QUORATE_LABEL_NONE(VALUE) VALUE(Only, "")
#define QUORATE_LABEL_PROTOCOL(VALUE) \
    VALUE(Mqtt31, "3.1") VALUE(Mqtt311, "3.1.1") VALUE(Mqtt5, "5.0")
#define QUORATE_LABEL_TRANSPORT(VALUE) \
    VALUE(Tcp, "tcp") VALUE(Tls, "tls") VALUE(WebSocket, "ws") VALUE(SecureWebSocket, "wss") \
    VALUE(Unix, "unix") VALUE(MqttSn, "mqttsn") VALUE(SecureMqttSn, "mqttsns") VALUE(Quic, "quic")
#define QUORATE_LABEL_DATAGRAM_DROP(VALUE) \
    VALUE(Malformed, "malformed") VALUE(Oversized, "oversized") VALUE(NotAllowed, "not_allowed") \
    VALUE(UnknownPeer, "unknown_peer") VALUE(Forged, "forged") VALUE(Refused, "refused") \
    VALUE(Overload, "overload") VALUE(SendFailed, "send_failed")
#define QUORATE_LABEL_MQTTSN_EVENT(VALUE) \
    VALUE(Sleep, "sleep") VALUE(Wake, "wake") VALUE(Retransmission, "retransmission") \
    VALUE(Duplicate, "duplicate") VALUE(TopicRegistered, "topic_registered") \
    VALUE(QosMinusOne, "qos_minus_one") VALUE(MessageIgnored, "message_ignored")
#define QUORATE_LABEL_QUIC_EVENT(VALUE) \
    VALUE(Retry, "retry") VALUE(AddressChange, "address_change") VALUE(Forwarded, "forwarded")
#define QUORATE_LABEL_SPARKPLUG_EVENT(VALUE) \
    VALUE(CertificateWritten, "certificate_written") \
    VALUE(CertificateRefused, "certificate_refused") VALUE(DeathTimeReplaced, "death_time_replaced")
#define QUORATE_LABEL_CONNECT_RESULT(VALUE) \
    VALUE(Accepted, "accepted") VALUE(BadProtocol, "bad_protocol") \
    VALUE(BadClientId, "bad_client_id") VALUE(BadCredentials, "bad_credentials") \
    VALUE(NotAuthorized, "not_authorized") VALUE(Busy, "busy") \
    VALUE(Unavailable, "unavailable") VALUE(Quota, "quota") VALUE(RateLimited, "rate_limited") \
    VALUE(Malformed, "malformed") VALUE(Timeout, "timeout") VALUE(Other, "other")
#define QUORATE_LABEL_DISCONNECT_REASON(VALUE) \
    VALUE(Normal, "normal") VALUE(WithWill, "with_will") VALUE(ClientClosed, "client_closed") \
    VALUE(KeepAlive, "keep_alive_timeout") \
    VALUE(TakenOver, "session_taken_over") VALUE(ProtocolError, "protocol_error") \
    VALUE(Malformed, "malformed_packet") VALUE(TooLarge, "packet_too_large") \
    VALUE(Quota, "quota_exceeded") VALUE(SlowReader, "slow_reader") \
    VALUE(NotAuthorized, "not_authorized") VALUE(Administrative, "administrative") \
    VALUE(ServerShutdown, "server_shutdown") VALUE(Memory, "memory_pressure") \
    VALUE(Unavailable, "unavailable") VALUE(Other, "other")
#define QUORATE_LABEL_PACKET_TYPE(VALUE) \
    VALUE(Connect, "connect") VALUE(Connack, "connack") VALUE(Publish, "publish") \
    VALUE(Puback, "puback") VALUE(Pubrec, "pubrec") VALUE(Pubrel, "pubrel") \
    VALUE(Pubcomp, "pubcomp") VALUE(Subscribe, "subscribe") VALUE(Suback, "suback") \
    VALUE(Unsubscribe, "unsubscribe") VALUE(Unsuback, "unsuback") VALUE(Pingreq, "pingreq") \
    VALUE(Pingresp, "pingresp") VALUE(Disconnect, "disconnect") VALUE(Auth, "auth")
#define QUORATE_LABEL_PROTOCOL_ERROR(VALUE) \
    VALUE(Malformed, "malformed_packet") VALUE(Protocol, "protocol_error") \
    VALUE(NotConnected, "first_packet_not_connect") VALUE(TooLarge, "packet_too_large") \
    VALUE(TopicName, "topic_name_invalid") VALUE(TopicFilter, "topic_filter_invalid") \
    VALUE(TopicAlias, "topic_alias_invalid") VALUE(ReceiveMaximum, "receive_maximum_exceeded") \
    VALUE(QosNotSupported, "qos_not_supported") \
    VALUE(WebSocket, "websocket") VALUE(ProxyHeader, "proxy_header") \
    VALUE(Tls, "tls")
#define QUORATE_LABEL_LIMIT(VALUE) \
    VALUE(ConnectRate, "connect_rate") VALUE(ConnectRateAddress, "connect_rate_per_address") \
    VALUE(Connections, "max_connections") VALUE(Unauthenticated, "max_unauthenticated") \
    VALUE(UnauthenticatedBytes, "max_unauthenticated_bytes") \
    VALUE(TlsHandshakes, "max_tls_handshakes") VALUE(Descriptors, "fd_reserve") \
    VALUE(PublishRate, "publish_rate") VALUE(PublishBytes, "publish_bytes") \
    VALUE(PublishCredit, "publish_credit") VALUE(Takeovers, "takeover_rate") \
    VALUE(AuthFailures, "auth_failure_rate") VALUE(Flapping, "flapping_rate") \
    VALUE(Subscriptions, "max_subscriptions") \
    VALUE(SharedGroups, "max_shared_groups") VALUE(Sessions, "max_sessions") \
    VALUE(Retained, "retained_max") VALUE(RetainedScans, "retained_scans") \
    VALUE(HistoryReaders, "history_readers") \
    VALUE(Memory, "memory_high_water") VALUE(Disk, "disk") \
    VALUE(ConnectRateUser, "connect_rate_per_user") \
    VALUE(PublishRateUser, "publish_rate_per_user") \
    VALUE(PublishBytesUser, "publish_bytes_per_user") \
    VALUE(ConnectRateListener, "connect_rate_per_listener") \
    VALUE(PublishRateListener, "publish_rate_per_listener") \
    VALUE(PublishBytesListener, "publish_bytes_per_listener") VALUE(AllowFrom, "allow_from") \
    VALUE(ConnectionsAddress, "max_connections_per_address") \
    VALUE(TenantConnections, "tenant_connections") VALUE(TenantSessions, "tenant_sessions") \
    VALUE(TenantPublishRate, "tenant_publish_rate")
#define QUORATE_LABEL_SESSION_STATE(VALUE) VALUE(Connected, "connected") VALUE(Offline, "offline")
#define QUORATE_LABEL_QOS(VALUE) VALUE(Qos0, "0") VALUE(Qos1, "1") VALUE(Qos2, "2")
#define QUORATE_LABEL_COMMAND_OUTCOME(VALUE) \
    VALUE(Delivered, "delivered") VALUE(Expired, "expired") VALUE(Dropped, "dropped")
#define QUORATE_LABEL_DROP_REASON(VALUE) \
    VALUE(QueueMessages, "queue_messages") VALUE(QueueBytes, "queue_bytes") \
    VALUE(Qos0Queue, "qos0_queue") VALUE(Expired, "expired") VALUE(TooLarge, "too_large") \
    VALUE(Denied, "denied") VALUE(OutboxFull, "outbox_full") VALUE(Purged, "purged") \
    VALUE(SessionEnded, "session_ended") VALUE(Refused, "refused") \
    VALUE(ThreadBusy, "thread_busy") \
    VALUE(QueueBudget, "queue_budget") VALUE(LeaderChange, "leader_change") \
    VALUE(DiskFull, "disk_full") VALUE(Rejected, "rejected")
#define QUORATE_LABEL_REFUSAL_REASON(VALUE) \
    VALUE(QueueFull, "queue_full") VALUE(QueueBudget, "queue_budget") \
    VALUE(DeadLettersFull, "dead_letters_full") VALUE(OutboxFull, "outbox_full") \
    VALUE(DiskFull, "disk_full") VALUE(MatchLimit, "match_limit") \
    VALUE(Timeout, "publish_timeout") VALUE(NoQuorum, "no_quorum") VALUE(Denied, "denied") \
    VALUE(Content, "content")
#define QUORATE_LABEL_CLIENT_EVENT(VALUE) \
    VALUE(Connected, "connected") VALUE(Disconnected, "disconnected") \
    VALUE(SessionEnded, "session_ended") VALUE(Subscribed, "subscribed") \
    VALUE(Unsubscribed, "unsubscribed") VALUE(Refused, "refused")
#define QUORATE_LABEL_EVENT_SKIP(VALUE) VALUE(Backlog, "backlog") VALUE(Rate, "rate")
#define QUORATE_LABEL_QUEUE_BUDGET(VALUE) \
    VALUE(Disk, "disk") VALUE(Index, "index") VALUE(Memory, "memory")
#define QUORATE_LABEL_DIRECTION(VALUE) VALUE(In, "in") VALUE(Out, "out")
#define QUORATE_LABEL_SCOPE(VALUE) VALUE(Local, "local") VALUE(Remote, "remote")
#define QUORATE_LABEL_ROUTE_KIND(VALUE) VALUE(Exact, "exact") VALUE(Wildcard, "wildcard")
#define QUORATE_LABEL_MEMORY(VALUE) \
    VALUE(WriteBuffers, "write_buffers") VALUE(BlockCache, "block_cache") \
    VALUE(Output, "output") VALUE(Mail, "mail") VALUE(Links, "links")
#define QUORATE_LABEL_PEER_STATE(VALUE) VALUE(Up, "up") VALUE(Down, "down")
#define QUORATE_LABEL_DRAIN_STATE(VALUE) \
    VALUE(Serving, "serving") VALUE(Draining, "draining") VALUE(Leaving, "leaving") \
    VALUE(Stopping, "stopping")
#define QUORATE_LABEL_STAGE(VALUE) \
    VALUE(Loop, "loop") VALUE(Worker, "worker") VALUE(LogWriter, "log_writer") VALUE(Pool, "pool")
#define QUORATE_LABEL_LOG_LEVEL(VALUE) \
    VALUE(Error, "error") VALUE(Warn, "warn") VALUE(Info, "info") VALUE(Debug, "debug")
#define QUORATE_LABEL_RESULT(VALUE) VALUE(Ok, "ok") VALUE(Failed, "failed")
#define QUORATE_LABEL_STORAGE_OP(VALUE) \
    VALUE(Open, "open") VALUE(Read, "read") VALUE(Write, "write") VALUE(Sync, "sync") \
    VALUE(Flush, "flush") VALUE(Compact, "compact")
#define QUORATE_LABEL_TLS_FAILURE(VALUE) \
    VALUE(Protocol, "protocol") VALUE(Certificate, "certificate") VALUE(Timeout, "timeout") \
    VALUE(Closed, "closed")
#define QUORATE_LABEL_AUTH_RESULT(VALUE) \
    VALUE(Anonymous, "anonymous,accepted") VALUE(PasswordAccepted, "password,accepted") \
    VALUE(PasswordRefused, "password,refused") VALUE(PasswordBusy, "password,busy") \
    VALUE(CertificateAccepted, "certificate,accepted") \
    VALUE(CertificateRefused, "certificate,refused") VALUE(JwtAccepted, "jwt,accepted") \
    VALUE(JwtRefused, "jwt,refused") VALUE(ScramAccepted, "scram,accepted") \
    VALUE(ScramRefused, "scram,refused") VALUE(HookAccepted, "hook,accepted") \
    VALUE(HookRefused, "hook,refused") VALUE(HookUnavailable, "hook,unavailable") \
    VALUE(Refused, "none,refused") VALUE(Banned, "ban,refused")
#define QUORATE_LABEL_ACL_RESULT(VALUE) \
    VALUE(PublishAllowed, "publish,allowed") VALUE(PublishDenied, "publish,denied") \
    VALUE(SubscribeAllowed, "subscribe,allowed") VALUE(SubscribeDenied, "subscribe,denied") \
    VALUE(DeliverAllowed, "deliver,allowed") VALUE(DeliverDenied, "deliver,denied") \
    VALUE(WillAllowed, "will,allowed") VALUE(WillDenied, "will,denied")
#define QUORATE_LABEL_HOOK_ACL_RESULT(VALUE) \
    VALUE(Allowed, "allowed") VALUE(Denied, "denied") VALUE(Unavailable, "unavailable")
#define QUORATE_LABEL_SECURITY_FILE(VALUE) \
    VALUE(Certificates, "certificates") VALUE(Passwords, "password_file") \
    VALUE(TokenKeys, "jwt_keys") VALUE(Bans, "ban_file") VALUE(Acl, "acl") \
    VALUE(Content, "content_rules") VALUE(AdminTokens, "admin_tokens") \
    VALUE(AdminKeys, "admin_jwt_keys")
#define QUORATE_LABEL_CONTENT_CHECK(VALUE) \
    VALUE(Size, "size") VALUE(Text, "text") VALUE(Json, "json") VALUE(Schema, "json_schema") \
    VALUE(Protobuf, "protobuf") VALUE(Sparkplug, "sparkplug") VALUE(Pattern, "pattern")
#define QUORATE_LABEL_RAFT_ROLE(VALUE) \
    VALUE(Leader, "leader") VALUE(Follower, "follower") VALUE(Candidate, "candidate") \
    VALUE(Learner, "learner")
#define QUORATE_LABEL_HTTP_STATUS(VALUE) \
    VALUE(Ok, "200") VALUE(BadRequest, "400") VALUE(NotFound, "404") VALUE(Method, "405") \
    VALUE(TooLarge, "431") VALUE(Unavailable, "503")
#define QUORATE_LABEL_PUBLISH_STATUS(VALUE) \
    VALUE(Ok, "200") VALUE(BadRequest, "400") VALUE(Unauthorized, "401") VALUE(Forbidden, "403") \
    VALUE(NotFound, "404") VALUE(MethodNotAllowed, "405") VALUE(Timeout, "408") \
    VALUE(TooLarge, "413") VALUE(UnsupportedType, "415") VALUE(BadContent, "422") \
    VALUE(Quota, "429") VALUE(HeaderTooLarge, "431") VALUE(Unavailable, "503") \
    VALUE(Gone, "410") VALUE(NotAcknowledged, "504")
#define QUORATE_LABEL_CONSOLE_RESULT(VALUE) \
    VALUE(Ok, "ok") VALUE(Invalid, "invalid") VALUE(Unauthenticated, "unauthenticated") \
    VALUE(Forbidden, "forbidden") VALUE(Limited, "limited") VALUE(Failed, "failed")
#define QUORATE_LABEL_TRAFFIC_CLASS(VALUE) \
    VALUE(Consensus, "consensus") VALUE(Publishes, "publishes") VALUE(Bulk, "bulk")
#define QUORATE_LABEL_LINK_REFUSAL(VALUE) \
    VALUE(Malformed, "malformed") VALUE(Version, "version") VALUE(Cluster, "cluster_id") \
    VALUE(OwnNode, "own_node_id") VALUE(UnknownNode, "unknown_node") \
    VALUE(OldIncarnation, "old_incarnation") VALUE(OldEpoch, "old_epoch") \
    VALUE(Identity, "certificate_identity") VALUE(NotMember, "not_a_member") \
    VALUE(Timeout, "timeout") VALUE(Limit, "limit")
#define QUORATE_LABEL_LINK_END(VALUE) \
    VALUE(Closed, "closed") VALUE(Silent, "silent") VALUE(Malformed, "malformed") \
    VALUE(Window, "window") VALUE(Replaced, "replaced") VALUE(Removed, "removed") \
    VALUE(Refused, "refused") VALUE(Unreachable, "unreachable") VALUE(Stopped, "stopped")

// LABEL(type, key, values)
#define QUORATE_METRIC_LABELS(LABEL) \
    LABEL(NoLabel, "", QUORATE_LABEL_NONE) \
    LABEL(ProtocolLabel, "protocol", QUORATE_LABEL_PROTOCOL) \
    LABEL(TransportLabel, "transport", QUORATE_LABEL_TRANSPORT) \
    LABEL(DatagramDrop, "reason", QUORATE_LABEL_DATAGRAM_DROP) \
    LABEL(MqttSnEvent, "event", QUORATE_LABEL_MQTTSN_EVENT) \
    LABEL(QuicEvent, "event", QUORATE_LABEL_QUIC_EVENT) \
    LABEL(ConsoleResult, "result", QUORATE_LABEL_CONSOLE_RESULT) \
    LABEL(SparkplugEvent, "event", QUORATE_LABEL_SPARKPLUG_EVENT) \
    LABEL(ConnectResult, "result", QUORATE_LABEL_CONNECT_RESULT) \
    LABEL(DisconnectReason, "reason", QUORATE_LABEL_DISCONNECT_REASON) \
    LABEL(PacketTypeLabel, "type", QUORATE_LABEL_PACKET_TYPE) \
    LABEL(ProtocolErrorLabel, "reason", QUORATE_LABEL_PROTOCOL_ERROR) \
    LABEL(LimitLabel, "limit", QUORATE_LABEL_LIMIT) \
    LABEL(SessionStateLabel, "state", QUORATE_LABEL_SESSION_STATE) \
    LABEL(QosLabel, "qos", QUORATE_LABEL_QOS) \
    LABEL(DropReason, "reason", QUORATE_LABEL_DROP_REASON) \
    LABEL(DeviceCommandOutcome, "outcome", QUORATE_LABEL_COMMAND_OUTCOME) \
    LABEL(ClientEventLabel, "event", QUORATE_LABEL_CLIENT_EVENT) \
    LABEL(EventSkipLabel, "reason", QUORATE_LABEL_EVENT_SKIP) \
    LABEL(RefusalReason, "reason", QUORATE_LABEL_REFUSAL_REASON) \
    LABEL(BudgetLabel, "budget", QUORATE_LABEL_QUEUE_BUDGET) \
    LABEL(DirectionLabel, "dir", QUORATE_LABEL_DIRECTION) \
    LABEL(ScopeLabel, "scope", QUORATE_LABEL_SCOPE) \
    LABEL(RouteKindLabel, "kind", QUORATE_LABEL_ROUTE_KIND) \
    LABEL(MemoryLabel, "kind", QUORATE_LABEL_MEMORY) \
    LABEL(PeerStateLabel, "state", QUORATE_LABEL_PEER_STATE) \
    LABEL(DrainLabel, "state", QUORATE_LABEL_DRAIN_STATE) \
    LABEL(StageLabel, "stage", QUORATE_LABEL_STAGE) \
    LABEL(LogLevelLabel, "level", QUORATE_LABEL_LOG_LEVEL) \
    LABEL(ResultLabel, "result", QUORATE_LABEL_RESULT) \
    LABEL(StorageOpLabel, "op", QUORATE_LABEL_STORAGE_OP) \
    LABEL(TlsFailure, "reason", QUORATE_LABEL_TLS_FAILURE) \
    LABEL(AuthResult, "method,result", QUORATE_LABEL_AUTH_RESULT) \
    LABEL(AclResult, "action,result", QUORATE_LABEL_ACL_RESULT) \
    LABEL(HookAclResult, "result", QUORATE_LABEL_HOOK_ACL_RESULT) \
    LABEL(SecurityFile, "file", QUORATE_LABEL_SECURITY_FILE) \
    LABEL(ContentCheck, "check", QUORATE_LABEL_CONTENT_CHECK) \
    LABEL(RaftRoleLabel, "role", QUORATE_LABEL_RAFT_ROLE) \
    LABEL(HttpStatusLabel, "code", QUORATE_LABEL_HTTP_STATUS) \
    LABEL(PublishStatus, "code", QUORATE_LABEL_PUBLISH_STATUS) \
    LABEL(TrafficClass, "class", QUORATE_LABEL_TRAFFIC_CLASS) \
    LABEL(LinkRefusal, "reason", QUORATE_LABEL_LINK_REFUSAL) \
    LABEL(LinkEnd, "reason", QUORATE_LABEL_LINK_END)

#define QUORATE_METRICS(METRIC) \
    METRIC(StartTime, GaugeSet, Seconds, "quorate_start_time_seconds", NoLabel, \
           "Time of this process's start or last rejoin, in seconds since the Unix epoch.") \
    METRIC(NodeRejoins, Counter, None, "quorate_node_rejoins_total", NoLabel, \
           "Times that this process was fenced and rejoined its cluster.") \
    METRIC(ProcessStartTime, GaugeSet, Seconds, "process_start_time_seconds", NoLabel, \
           "Start of this process, in seconds since the Unix epoch.") \
    METRIC(ProcessCpu, CounterSet, Seconds, "process_cpu_seconds_total", NoLabel, \
           "User and system CPU time of this process.") \
    METRIC(ProcessResident, GaugeSet, Bytes, "process_resident_memory_bytes", NoLabel, \
           "Resident memory of this process.") \
    METRIC(ProcessVirtual, GaugeSet, Bytes, "process_virtual_memory_bytes", NoLabel, \
           "Virtual memory of this process.") \
    METRIC(ProcessOpenFds, GaugeSet, None, "process_open_fds", NoLabel, \
           "Open file descriptors.") \
    METRIC(ProcessMaxFds, GaugeSet, None, "process_max_fds", NoLabel, \
           "File descriptors this process may open.") \
    METRIC(MemoryLimit, GaugeSet, Bytes, "quorate_memory_limit_bytes", NoLabel, \
           "Memory limit from which the overload levels are derived; 0: no limit.") \
    METRIC(MemoryPeak, GaugeSet, Bytes, "quorate_memory_peak_bytes", NoLabel, \
           "Most resident memory since the start, sampled every second.") \
    METRIC(MemoryUsed, GaugeSet, Bytes, "quorate_memory_used_bytes", MemoryLabel, \
           "Memory used by the buffers and caches that grow with the load.") \
    METRIC(DiskFree, GaugeSet, Bytes, "quorate_disk_free_bytes", NoLabel, \
           "Free space on the file system of the data directory.") \
    METRIC(DiskUsed, GaugeSet, Bytes, "quorate_disk_used_bytes", NoLabel, \
           "Used space on the file system of the data directory.") \
    METRIC(DiskLevel, GaugeSet, None, "quorate_disk_state", NoLabel, \
           "0: normal, 1: new durable data is refused, 2: all writes and connects are refused.") \
    METRIC(DiskHeadroom, GaugeSet, Bytes, "quorate_disk_headroom_bytes", NoLabel, \
           "Space that is left until new durable data is refused.") \
    METRIC(DiskReserve, GaugeSet, Bytes, "quorate_disk_reserve_bytes", NoLabel, \
           "Preallocated space that the node can use when the file system is full.") \
    METRIC(OverloadLevel, GaugeSet, None, "quorate_overload_level", NoLabel, \
           "0: normal, 1: publishers are paused, 2: connects are refused, 3: the clients with " \
           "the largest buffers are disconnected.") \
    METRIC(Ready, GaugeSet, None, "quorate_ready", NoLabel, \
           "1 while this node serves clients.") \
    METRIC(DrainState, GaugeSet, None, "quorate_drain_state", DrainLabel, \
           "1 for the node's state; draining and leaving follow a command, stopping a signal.") \
    METRIC(DrainLeaders, GaugeSet, None, "quorate_drain_remaining_leaders", NoLabel, \
           "Raft groups that this node still leads while it drains, leaves or stops.") \
    METRIC(DrainSessions, GaugeSet, None, "quorate_drain_remaining_sessions", NoLabel, \
           "Clients still connected to this node while it drains, leaves or stops.") \
    METRIC(EventLoopDelay, Histogram, Seconds, "quorate_event_loop_delay_seconds", NoLabel, \
           "Delay between the due time of an event loop timer and its firing.") \
    METRIC(EventLoopBusy, Counter, Seconds, "quorate_event_loop_busy_seconds_total", NoLabel, \
           "Time that the event loops were busy.") \
    METRIC(QueueDepth, Gauge, None, "quorate_queue_depth", StageLabel, \
           "Items waiting in the inter-thread queues of each stage.") \
    METRIC(UnreadBytes, GaugeSet, Bytes, "quorate_unread_bytes", NoLabel, \
           "Bytes of inter-thread messages that the receiving thread has not yet read.") \
    METRIC(QueueRefused, Counter, None, "quorate_queue_refused_total", StageLabel, \
           "Items refused because an inter-thread queue was full.") \
    METRIC(LogMessages, CounterSet, None, "quorate_log_messages_total", LogLevelLabel, \
           "Lines written to the log.") \
    METRIC(LogSuppressed, CounterSet, None, "quorate_log_suppressed_total", NoLabel, \
           "Log lines suppressed by the rate limit.") \
    METRIC(LogLost, CounterSet, None, "quorate_log_lost_total", NoLabel, \
           "Log lines lost because the writer fell behind or the output failed.") \
    METRIC(ConfigReload, Counter, None, "quorate_config_reload_total", ResultLabel, \
           "Reloads of the configuration.") \
    METRIC(ConfigHash, GaugeSet, None, "quorate_config_hash", NoLabel, \
           "Hash of the active options that affect clients and should be equal on all nodes.") \
    METRIC(HttpRequests, Counter, None, "quorate_http_requests_total", HttpStatusLabel, \
           "Requests to the metrics and health endpoint.") \
    METRIC(ConsoleRequests, Counter, None, "quorate_console_requests_total", ConsoleResult, \
           "Requests to the web console.") \
    METRIC(PublishApiRequests, Counter, None, "quorate_publish_api_requests_total", PublishStatus, \
           "Requests to the publish API by HTTP status; gRPC calls count under the equivalent.") \
    METRIC(Connections, Gauge, None, "quorate_connections", ProtocolLabel, \
           "Connected clients.") \
    METRIC(Sockets, Gauge, None, "quorate_sockets", TransportLabel, \
           "Open client sockets, including those that have no session yet.") \
    METRIC(SocketsOpened, Counter, None, "quorate_sockets_opened_total", NoLabel, \
           "Client sockets opened.") \
    METRIC(ConnectionsPeak, GaugeSet, None, "quorate_connections_peak", NoLabel, \
           "Most clients connected at once since the start, sampled every second.") \
    METRIC(SysSubscribers, Gauge, None, "quorate_sys_subscribers", NoLabel, \
           "Connected clients that subscribe to statistics below $SYS/broker/.") \
    METRIC(ConnectionLimit, GaugeSet, None, "quorate_connection_limit", NoLabel, \
           "Sum of max_connections over all listeners.") \
    METRIC(ClientsMoved, Counter, None, "quorate_rebalance_clients_moved_total", NoLabel, \
           "Connections that a rebalance has closed.") \
    METRIC(ClientsTurnedAway, Counter, None, "quorate_rebalance_turned_away_total", NoLabel, \
           "Attempts of moved clients that a node with enough clients has closed.") \
    METRIC(Connects, Counter, None, "quorate_connects_total", ConnectResult, \
           "CONNECT packets by result.") \
    METRIC(Disconnects, Counter, None, "quorate_disconnects_total", DisconnectReason, \
           "Closed client connections by reason.") \
    METRIC(ConnectDuration, Histogram, Seconds, "quorate_connect_duration_seconds", NoLabel, \
           "Time from accepting a socket to sending CONNACK.") \
    METRIC(TlsHandshake, Histogram, Seconds, "quorate_tls_handshake_seconds", NoLabel, \
           "Duration of completed TLS handshakes.") \
    METRIC(TlsHandshakeFailures, Counter, None, "quorate_tls_handshake_failures_total", \
           TlsFailure, "Failed TLS handshakes.") \
    METRIC(Auth, Counter, None, "quorate_auth_total", AuthResult, \
           "Authentications by method and result; none: no method recognized the credentials.") \
    METRIC(PasswordCheck, Histogram, Seconds, "quorate_password_check_seconds", NoLabel, \
           "Time from CONNECT to the result of its password check, including queueing.") \
    METRIC(Acl, Counter, None, "quorate_acl_total", AclResult, \
           "ACL decisions by action and result; deliver: messages sent to a client.") \
    METRIC(CertificateExpiry, GaugeSet, Seconds, \
           "quorate_tls_certificate_expiry_timestamp_seconds", NoLabel, \
           "Earliest expiry of this node's certificates, in seconds since the Unix epoch; 0: " \
           "none.") \
    METRIC(CertificateEnding, GaugeSet, None, "quorate_tls_certificate_ending", NoLabel, \
           "1 while a certificate has less than a quarter of its lifetime left, at most 14 days; " \
           "2 with less than a tenth, at most 3 days.") \
    METRIC(SecurityFileStale, Gauge, None, "quorate_security_file_stale", SecurityFile, \
           "1 if the last reload of this file failed and its previous contents are in use.") \
    METRIC(AuthHook, Histogram, Seconds, "quorate_auth_hook_seconds", NoLabel, \
           "Duration of auth hook requests, until the response or the timeout.") \
    METRIC(CrlExpiry, GaugeSet, Seconds, "quorate_tls_crl_expiry_timestamp_seconds", NoLabel, \
           "Earliest expiry of this node's revocation lists, in seconds since the Unix epoch; 0: " \
           "none.") \
    METRIC(CrlEnding, GaugeSet, None, "quorate_tls_crl_ending", NoLabel, \
           "1 while a revocation list has less than a quarter of its validity left, at most 14 " \
           "days, or less than an hour.") \
    METRIC(LoginsBlocked, GaugeSet, None, "quorate_logins_blocked", NoLabel, \
           "1 while clients keep trying to log in, and none is accepted.") \
    METRIC(AclRemoved, GaugeSet, None, "quorate_acl_removed", NoLabel, \
           "1 while a listener has no ACL because the last ACL list was removed.") \
    METRIC(AclTrustsClientIds, GaugeSet, None, "quorate_acl_trusts_client_ids", NoLabel, \
           "1 while a stored ACL rule allows topics by a client ID that any client may choose.") \
    METRIC(AuthHookFailing, GaugeSet, None, "quorate_auth_hook_failing", NoLabel, \
           "1 while the auth hook does not respond and clients that are not cached are refused.") \
    METRIC(AuthHookAcl, Counter, None, "quorate_auth_hook_acl_total", HookAclResult, \
           "ACL checks that were sent to the auth hook, by result.") \
    METRIC(AuthHookAclCache, Gauge, Bytes, "quorate_auth_hook_acl_cache_bytes", NoLabel, \
           "Memory of the cached ACL answers of the auth hook.") \
    METRIC(ContentRefused, Counter, None, "quorate_content_refused_total", ContentCheck, \
           "Client messages that content rules refused, dropped or redirected.") \
    METRIC(AdminRequest, Histogram, Seconds, "quorate_admin_request_seconds", NoLabel, \
           "Duration of admin API requests, excluding traces, watches and backups.") \
    METRIC(AuditLines, CounterSet, None, "quorate_audit_lines_total", NoLabel, \
           "Lines written to the audit log.") \
    METRIC(AuditHeldBack, CounterSet, None, "quorate_audit_held_back_total", NoLabel, \
           "Client events left out of the audit log because they were too frequent.") \
    METRIC(AuditLost, CounterSet, None, "quorate_audit_lost_total", NoLabel, \
           "Audit log lines lost because the log was unwritable for too long.") \
    METRIC(AuditFailing, GaugeSet, None, "quorate_audit_failing", NoLabel, \
           "1 while the audit log cannot be written and its lines are buffered in memory.") \
    METRIC(BytesReceived, Counter, Bytes, "quorate_bytes_received_total", TransportLabel, \
           "Bytes read from client sockets.") \
    METRIC(BytesSent, Counter, Bytes, "quorate_bytes_sent_total", TransportLabel, \
           "Bytes written to client sockets.") \
    METRIC(DatagramsDropped, Counter, None, "quorate_datagrams_dropped_total", DatagramDrop, \
           "Datagrams that MQTT-SN and QUIC listeners dropped.") \
    METRIC(MqttSnEvents, Counter, None, "quorate_mqttsn_events_total", MqttSnEvent, \
           "Events of MQTT-SN clients.") \
    METRIC(QuicEvents, Counter, None, "quorate_quic_events_total", QuicEvent, \
           "Retry packets sent, client address changes, and datagrams passed to another loop.") \
    METRIC(SparkplugEvents, Counter, None, "quorate_sparkplug_events_total", SparkplugEvent, \
           "Birth certificates written or refused, and NDEATH timestamps replaced.") \
    METRIC(SocketReads, Counter, None, "quorate_socket_reads_total", NoLabel, \
           "Reads from client sockets.") \
    METRIC(SocketWrites, Counter, None, "quorate_socket_writes_total", NoLabel, \
           "Writes to client sockets.") \
    METRIC(PacketsReceived, Counter, None, "quorate_packets_received_total", PacketTypeLabel, \
           "MQTT packets received.") \
    METRIC(PacketsSent, Counter, None, "quorate_packets_sent_total", PacketTypeLabel, \
           "MQTT packets sent.") \
    METRIC(ProtocolErrors, Counter, None, "quorate_protocol_errors_total", ProtocolErrorLabel, \
           "Violations of the protocol by clients.") \
    METRIC(Throttled, Counter, None, "quorate_throttled_total", LimitLabel, \
           "Times a limit slowed down or refused a client.") \
    METRIC(KeepAliveTimeouts, Counter, None, "quorate_keepalive_timeouts_total", NoLabel, \
           "Connections closed because the client was silent for 1.5 times its keep-alive.") \
    METRIC(OutputBuffered, Gauge, Bytes, "quorate_output_buffered_bytes", NoLabel, \
           "Bytes waiting to be written to client sockets.") \
    METRIC(Sessions, Gauge, None, "quorate_sessions", SessionStateLabel, \
           "Sessions that this node leads or holds.") \
    METRIC(SessionsCreated, Counter, None, "quorate_sessions_created_total", NoLabel, \
           "Sessions created.") \
    METRIC(SessionsExpired, Counter, None, "quorate_sessions_expired_total", NoLabel, \
           "Sessions ended by their expiry interval.") \
    METRIC(SessionTakeovers, Counter, None, "quorate_session_takeovers_total", ScopeLabel, \
           "Connections closed because their client ID reconnected, to the same or another node.") \
    METRIC(SessionResume, Histogram, Seconds, "quorate_session_resume_seconds", NoLabel, \
           "Time from accepting a socket to sending a CONNACK with Session Present.") \
    METRIC(Subscriptions, Gauge, None, "quorate_subscriptions", NoLabel, \
           "Subscriptions of all sessions.") \
    METRIC(HistorySubscriptions, Gauge, None, "quorate_history_subscriptions", NoLabel, \
           "MQTT subscriptions that read a history through this node.") \
    METRIC(SharedGroups, Gauge, None, "quorate_shared_groups", NoLabel, \
           "Shared subscription groups.") \
    METRIC(SharedGroupsSpread, Gauge, None, "quorate_shared_groups_spread", NoLabel, \
           "Shared groups that are spread over the shards of their members.") \
    METRIC(SharedGroupParts, Gauge, None, "quorate_shared_group_parts", NoLabel, \
           "Queues that spread groups have in other shards than their home.") \
    METRIC(SharedQueued, Gauge, None, "quorate_shared_queued_messages", NoLabel, \
           "Messages in the replicated queues of shared groups, including their parts.") \
    METRIC(WillsPending, Gauge, None, "quorate_wills_pending", NoLabel, \
           "Wills waiting for their Will Delay Interval to pass.") \
    METRIC(WillsPublished, Counter, None, "quorate_wills_published_total", NoLabel, \
           "Wills published.") \
    METRIC(ClientEvents, Counter, None, "quorate_client_events_total", ClientEventLabel, \
           "Client events and notices made for $events/.") \
    METRIC(QueueDeadLettersMade, Counter, None, "quorate_declared_queue_dead_letters_total", \
           NoLabel, "Messages of declared queues that have used up their deliveries.") \
    METRIC(DeviceCommandsOpen, Gauge, None, "quorate_device_commands_open", NoLabel, \
           "Commands that wait for their device or for its acknowledgement.") \
    METRIC(DeviceCommandsEnded, Counter, None, "quorate_device_commands_total", \
           DeviceCommandOutcome, \
           "Accepted commands that have ended.") \
    METRIC(DelayedWaiting, Gauge, None, "quorate_delayed_messages", NoLabel, \
           "Delayed messages that wait for their time.") \
    METRIC(DelayedReleased, Counter, None, "quorate_delayed_messages_due_total", NoLabel, \
           "Delayed messages that fell due and left their wait.") \
    METRIC(DelayedRefused, Counter, None, "quorate_delayed_messages_refused_total", NoLabel, \
           "Delayed messages refused for an invalid delay or a quota.") \
    METRIC(ClientEventsPending, Gauge, None, "quorate_client_events_pending", NoLabel, \
           "Committed client events and online messages that wait to be published.") \
    METRIC(ClientEventsSkipped, Counter, None, "quorate_client_events_skipped_total", \
           EventSkipLabel, "Client events and notices that a limit has skipped or delayed.") \
    METRIC(PublishReceived, Counter, None, "quorate_publish_received_total", QosLabel, \
           "PUBLISH packets accepted from clients.") \
    METRIC(PublishDelivered, Counter, None, "quorate_publish_delivered_total", QosLabel, \
           "PUBLISH packets sent to clients.") \
    METRIC(PayloadReceived, Counter, Bytes, "quorate_payload_received_bytes_total", NoLabel, \
           "Payload bytes of the PUBLISH packets accepted from clients.") \
    METRIC(PayloadDelivered, Counter, Bytes, "quorate_payload_delivered_bytes_total", NoLabel, \
           "Payload bytes of the PUBLISH packets sent to clients.") \
    METRIC(PublishDropped, Counter, None, "quorate_publish_dropped_total", DropReason, \
           "Messages that were not delivered to a subscriber, by reason.") \
    METRIC(PublishRefused, Counter, None, "quorate_publish_refused_total", RefusalReason, \
           "Messages that were refused instead of acknowledged, by reason.") \
    METRIC(PublishUnmatched, Counter, None, "quorate_publish_unmatched_total", NoLabel, \
           "Messages that matched no subscription.") \
    METRIC(PublishAck, Histogram, Seconds, "quorate_publish_ack_seconds", QosLabel, \
           "Time from reading a PUBLISH to sending its PUBACK or PUBREC.") \
    METRIC(Delivery, Histogram, Seconds, "quorate_end_to_end_delivery_seconds", QosLabel, \
           "Time from reading a PUBLISH on any node to writing it to a subscriber of this node " \
           "that stayed connected; one in 127 is sampled.") \
    METRIC(Inflight, Gauge, None, "quorate_inflight_messages", DirectionLabel, \
           "Unacknowledged QoS 1 and 2 messages.") \
    METRIC(QueuedMessages, Gauge, None, "quorate_queued_messages", NoLabel, \
           "Messages in the queues of sessions.") \
    METRIC(QueuedBytes, Gauge, Bytes, "quorate_queued_bytes", NoLabel, \
           "Bytes of the messages in the queues of sessions.") \
    METRIC(OldestQueued, GaugeSet, Seconds, "quorate_oldest_queued_age_seconds", NoLabel, \
           "Age of the oldest queued message of the durable sessions and shared groups that this " \
           "node leads.") \
    METRIC(PublishPaced, Counter, None, "quorate_publish_paced_total", NoLabel, \
           "Acknowledgements that were delayed because a subscriber is slow.") \
    METRIC(PaceDelay, Counter, Seconds, "quorate_publish_paced_seconds_total", NoLabel, \
           "Total time by which acknowledgements were delayed because a subscriber is slow.") \
    METRIC(PacingQueues, Gauge, None, "quorate_pacing_queues", NoLabel, \
           "Queues of sessions and shared groups that are pacing their publishers.") \
    METRIC(Evictions, Counter, None, "quorate_evictions_total", NoLabel, \
           "Subscribers that were disconnected because their queue was full.") \
    METRIC(QueueBudgetUsed, Gauge, Bytes, "quorate_queue_budget_used_bytes", BudgetLabel, \
           "Usage of each queue budget on this node, including all its replicas.") \
    METRIC(QueueBudgetLimit, Gauge, Bytes, "quorate_queue_budget_limit_bytes", BudgetLabel, \
           "Size of each queue budget of this node.") \
    METRIC(OldestOffline, GaugeSet, Seconds, "quorate_oldest_offline_session_age_seconds", \
           NoLabel, "Longest offline time of the durable sessions that this node leads.") \
    METRIC(RetainedMessages, Gauge, None, "quorate_retained_messages", NoLabel, \
           "Retained messages.") \
    METRIC(RetainedBytes, Gauge, Bytes, "quorate_retained_bytes", NoLabel, \
           "Bytes of retained messages with their topics.") \
    METRIC(RetainedLookups, Counter, None, "quorate_retained_lookups_total", NoLabel, \
           "Scans of the retained messages for a new subscription.") \
    METRIC(RetainedPages, Counter, None, "quorate_retained_pages_total", NoLabel, \
           "Pages of retained messages requested from shards for new subscriptions.") \
    METRIC(RetainedSurveys, Counter, None, "quorate_retained_surveys_total", NoLabel, \
           "Requests to all nodes for the shards that hold retained matches of new filters.") \
    METRIC(RoutingFanout, Histogram, Items, "quorate_routing_fanout", NoLabel, \
           "Destinations per PUBLISH (subscriptions, event loops, shards, groups, nodes), " \
           "sampled.") \
    METRIC(Match, Histogram, Seconds, "quorate_match_seconds", NoLabel, \
           "Time to match a topic, sampled.") \
    METRIC(Routes, Gauge, None, "quorate_routes", RouteKindLabel, \
           "Routes from topic filters to destinations.") \
    METRIC(Redeliveries, Counter, None, "quorate_redeliveries_total", NoLabel, \
           "PUBLISH packets sent with DUP 1.") \
    METRIC(RaftGroups, Gauge, None, "quorate_raft_groups", RaftRoleLabel, \
           "Raft groups by the role of this node.") \
    METRIC(RaftStalled, Gauge, None, "quorate_raft_groups_stalled_follower", NoLabel, \
           "Groups led by this node in which a voter has been silent or behind for 5 s.") \
    METRIC(RaftViolations, Counter, None, "quorate_raft_violations_total", NoLabel, \
           "Raft messages that no correct replica sends.") \
    METRIC(RaftStopped, Gauge, None, "quorate_raft_replicas_stopped", NoLabel, \
           "Replicas on this node that stopped because they are corrupt, lost Raft state or " \
           "differ from the majority. The log names them, the cause and how they are rebuilt.") \
    METRIC(RaftStateChecks, Counter, None, "quorate_raft_state_checks_total", ResultLabel, \
           "Comparisons of a replica's state with the majority's. A mismatch stops the replica; " \
           "if no majority agrees, it is only counted as failed.") \
    METRIC(RaftAppendsRefused, Counter, None, "quorate_raft_appends_refused_total", NoLabel, \
           "Raft appends that this node refused because its disk is full.") \
    METRIC(RaftElections, Counter, None, "quorate_raft_elections_total", ResultLabel, \
           "Elections in which this node was a candidate.") \
    METRIC(RaftLeaderChanges, Counter, None, "quorate_raft_leader_changes_total", NoLabel, \
           "Leader changes observed in all Raft groups.") \
    METRIC(RaftLeaderless, GaugeSet, None, "quorate_raft_leaderless_groups", NoLabel, \
           "Raft groups for which this node knows no leader.") \
    METRIC(RaftLeaderlessTime, Counter, Seconds, "quorate_raft_leaderless_seconds_total", NoLabel, \
           "Time during which a Raft group had no known leader, sampled once a second.") \
    METRIC(RaftSpareVoters, GaugeSet, None, "quorate_raft_spare_voters", NoLabel, \
           "Reachable voters that can fail before the weakest Raft group loses its quorum.") \
    METRIC(RaftTransfers, Counter, None, "quorate_raft_transfer_total", ResultLabel, \
           "Leadership transfers that this node attempted.") \
    METRIC(RebalanceMoves, Counter, None, "quorate_rebalance_moves_total", NoLabel, \
           "Changes of replicas or voters that this node started as a leader.") \
    METRIC(RebalancePending, GaugeSet, None, "quorate_rebalance_pending_groups", NoLabel, \
           "Raft groups whose replicas are not yet on their target nodes.") \
    METRIC(RaftProposals, Counter, None, "quorate_raft_proposals_total", NoLabel, \
           "Entries written to this node's Raft logs, as a leader or a follower.") \
    METRIC(RaftProposalsFailed, Counter, None, "quorate_raft_proposals_failed_total", NoLabel, \
           "Proposed entries that were refused, or lost in a leader change.") \
    METRIC(RaftProposalsPending, Gauge, None, "quorate_raft_proposals_pending", NoLabel, \
           "Entries proposed and not yet applied.") \
    METRIC(RaftCommands, Counter, None, "quorate_raft_commands_total", NoLabel, \
           "Commands in applied entries.") \
    METRIC(RaftCommit, Histogram, Seconds, "quorate_raft_commit_seconds", NoLabel, \
           "Time from proposing an entry to committing it.") \
    METRIC(RaftApply, Histogram, Seconds, "quorate_raft_apply_seconds", NoLabel, \
           "Time to apply a batch of committed entries.") \
    METRIC(RaftFsync, Histogram, Seconds, "quorate_raft_fsync_seconds", NoLabel, \
           "Time of one write and sync of the Raft log of all groups.") \
    METRIC(RaftLogBytes, Gauge, Bytes, "quorate_raft_log_bytes", NoLabel, \
           "Bytes of Raft log entries that are not yet truncated.") \
    METRIC(RaftFollowerLag, Gauge, None, "quorate_raft_follower_lag", NoLabel, \
           "Lag of the slowest follower, in entries, in the groups that this node leads.") \
    METRIC(RaftOldestUncommitted, Gauge, Seconds, "quorate_raft_oldest_uncommitted_seconds", \
           NoLabel, "Age of the oldest uncommitted entry that this node proposed.") \
    METRIC(RaftUnreplicated, Gauge, None, "quorate_raft_unreplicated", NoLabel, \
           "Entries that this node applied as a leader, and may have acknowledged, before a " \
           "majority of the voters reported them durable. Any value but 0 indicates a bug.") \
    METRIC(RaftReadIndex, Histogram, Seconds, "quorate_raft_read_index_seconds", NoLabel, \
           "Duration of linearizable reads.") \
    METRIC(RaftSnapshots, Counter, None, "quorate_raft_snapshot_total", ResultLabel, \
           "Incoming snapshots that this node installed or abandoned.") \
    METRIC(RaftSnapshotTime, Histogram, Seconds, "quorate_raft_snapshot_seconds", NoLabel, \
           "Time from receiving the first part of a snapshot to loading its state.") \
    METRIC(RaftSnapshotBytes, Counter, Bytes, "quorate_raft_snapshot_bytes_total", DirectionLabel, \
           "Snapshot bytes received from and sent to other nodes.") \
    METRIC(WalWrite, Histogram, Seconds, "quorate_wal_write_seconds", NoLabel, \
           "Duration of one write to the write-ahead log, excluding its sync.") \
    METRIC(WalBatchEntries, Histogram, Items, "quorate_wal_batch_entries", NoLabel, \
           "Raft entries that shared one sync.") \
    METRIC(WalSegments, GaugeSet, None, "quorate_wal_segments", NoLabel, \
           "Files of the write-ahead log.") \
    METRIC(Compactions, Counter, None, "quorate_compaction_total", ResultLabel, \
           "Compactions of the storage engine.") \
    METRIC(CompactionTime, Histogram, Seconds, "quorate_compaction_seconds", NoLabel, \
           "Duration of compactions.") \
    METRIC(StorageErrors, Counter, None, "quorate_storage_errors_total", StorageOpLabel, \
           "Errors of the storage engine.") \
    METRIC(DiskSlow, GaugeSet, None, "quorate_disk_slow", NoLabel, \
           "1 while this node leads nothing because its disk is much slower than the others'.") \
    METRIC(DamagedFiles, GaugeSet, None, "quorate_storage_damaged_files", NoLabel, \
           "Files of the data directory that are known to be damaged and are not repaired yet.") \
    METRIC(Repairs, Counter, None, "quorate_storage_repairs_total", NoLabel, \
           "Repairs of the data directory by this process.") \
    METRIC(ScrubbedBytes, Counter, Bytes, "quorate_storage_scrubbed_bytes_total", NoLabel, \
           "Bytes of stored files whose checksums were verified.") \
    METRIC(CorruptionDetected, Counter, None, "quorate_corruption_detected_total", NoLabel, \
           "Stored records that failed their checksum.") \
    METRIC(Peers, GaugeSet, None, "quorate_peers", PeerStateLabel, \
           "Other nodes by link state; up: all streams in both directions are open.") \
    METRIC(LinkStreamsOut, Gauge, None, "quorate_link_streams_out", TrafficClass, \
           "Open streams to other nodes.") \
    METRIC(LinkStreamsIn, Gauge, None, "quorate_link_streams_in", TrafficClass, \
           "Open streams from other nodes.") \
    METRIC(LinkBytesSent, Counter, Bytes, "quorate_link_bytes_sent_total", TrafficClass, \
           "Bytes of items sent to other nodes.") \
    METRIC(LinkBytesReceived, Counter, Bytes, "quorate_link_bytes_received_total", TrafficClass, \
           "Bytes of items received from other nodes.") \
    METRIC(LinkItemsSent, Counter, None, "quorate_link_items_sent_total", TrafficClass, \
           "Items sent to other nodes.") \
    METRIC(LinkItemsReceived, Counter, None, "quorate_link_items_received_total", TrafficClass, \
           "Items received from other nodes.") \
    METRIC(LinkBatchesSent, Counter, None, "quorate_link_batches_sent_total", TrafficClass, \
           "Batches sent to other nodes.") \
    METRIC(LinkBatchesReceived, Counter, None, "quorate_link_batches_received_total", \
           TrafficClass, "Batches received from other nodes.") \
    METRIC(LinkGateWaits, Counter, None, "quorate_link_gate_waits_total", TrafficClass, \
           "Times that a thread's writes to other nodes had to wait for cluster.link_interval.") \
    METRIC(LinkThreads, GaugeSet, None, "quorate_link_threads", NoLabel, \
           "Threads that receive from other nodes; see node.link_threads.") \
    METRIC(LinkBusy, Counter, Seconds, "quorate_link_busy_seconds_total", NoLabel, \
           "CPU time of the link threads.") \
    METRIC(LinkQueueBytes, Gauge, Bytes, "quorate_link_send_queue_bytes", TrafficClass, \
           "Bytes waiting to be sent to other nodes.") \
    METRIC(LinkFull, Counter, None, "quorate_link_full_total", TrafficClass, \
           "Items dropped (consensus) or refused because a send queue was full.") \
    METRIC(LinkLost, Counter, None, "quorate_link_lost_total", TrafficClass, \
           "Queued items dropped because their stream ended.") \
    METRIC(LinkUnread, Gauge, Bytes, "quorate_link_unread_bytes", TrafficClass, \
           "Bytes received from other nodes and not yet released.") \
    METRIC(LinkStrange, Counter, None, "quorate_link_strange_items_total", NoLabel, \
           "Items from other nodes that had no handler: corrupt or of an unknown version.") \
    METRIC(LinkRefused, Counter, None, "quorate_link_refused_total", LinkRefusal, \
           "Link handshakes from other nodes or unknown peers that this node refused.") \
    METRIC(LinkRefusedByPeer, Counter, None, "quorate_link_refused_by_peer_total", LinkRefusal, \
           "Link handshakes from this node that a peer refused.") \
    METRIC(LinkReset, Counter, None, "quorate_link_reset_total", LinkEnd, \
           "Link streams that closed or failed to open.") \
    METRIC(LinkReconnects, Counter, None, "quorate_link_reconnects_total", TrafficClass, \
           "Attempts to open a stream to another node.") \
    METRIC(LinkRtt, Histogram, Seconds, "quorate_link_rtt_seconds", TrafficClass, \
           "Round-trip time of pings on link streams.") \
    METRIC(LinkCalls, Counter, None, "quorate_link_calls_total", ResultLabel, \
           "Requests from this node to other nodes, by result.") \
    METRIC(LinkCallsServed, Counter, None, "quorate_link_calls_served_total", ResultLabel, \
           "Requests from other nodes that this node handled, by result.")
// clang-format on
