quorate_library(quorate_shard
    SOURCES answer_codec.cpp command.cpp producers.cpp session_claims.cpp shard_attach.cpp shard_dead_letters.cpp
            client_events.cpp shard_events.cpp shard_flow.cpp shard_forward.cpp shard_gateway.cpp shard_histories.cpp
            shard_messages.cpp shard_outbox.cpp shard_parts.cpp shard_reads.cpp shard_replay.cpp
            shard_state.cpp shard_subscribe.cpp wildcard_state.cpp
    DEPS quorate_base quorate_mqtt quorate_storage quorate_topics quorate_sessions quorate_history_log)
