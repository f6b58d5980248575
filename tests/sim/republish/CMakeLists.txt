# A rule's pump on a replicated shard.
target_sources(connector_simulation_test_1 PRIVATE
    republish_simulation_test.cpp rule_holder.cpp rule_world.cpp)
