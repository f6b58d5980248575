# What connectors keep in shards and in `meta`, through the crashes of the disk layer.
target_sources(simulation_test_1 PRIVATE
    connector_state_test.cpp partition_world.cpp record_world.cpp)
