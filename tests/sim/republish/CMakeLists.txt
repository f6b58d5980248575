# A rule's pump, compiled once more with its mutants, on a replicated shard.
set(connector "${PROJECT_SOURCE_DIR}/broker/connector")
quorate_test(republish_simulation_test
    SOURCES "${connector}/republish/rule_pump.cpp" "${connector}/sink/pending_letters.cpp"
            ../sleepers/replica_set.cpp republish_simulation_test.cpp rule_holder.cpp rule_world.cpp
    DEPS quorate_connector_api quorate_rules_mutants fmt::fmt)
