target_sources(connector_simulation_test_1 PRIVATE
    bridge_blame_test.cpp bridge_retained_test.cpp bridge_simulation_test.cpp local_shard.cpp
    remote_broker.cpp world.cpp)
