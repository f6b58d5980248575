target_sources(cluster_state PRIVATE
    client_events.cpp command.cpp producers.cpp session_claims.cpp shard_attach.cpp
    shard_dead_letters.cpp shard_events.cpp shard_flow.cpp shard_forward.cpp shard_gateway.cpp
    shard_device_commands.cpp shard_delayed.cpp shard_histories.cpp shard_invariants.cpp
    shard_passes.cpp shard_queues.cpp
    shard_holdings.cpp shard_messages.cpp shard_outbox.cpp shard_parts.cpp shard_reads.cpp
    shard_replay.cpp shard_state.cpp shard_subscribe.cpp shard_suspension.cpp wildcard_state.cpp)
target_sources(cluster_raft PRIVATE answer_codec.cpp)
