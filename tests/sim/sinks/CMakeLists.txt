target_sources(connector_simulation_test_1 PRIVATE
    checker.cpp far_side.cpp holder.cpp random_run.cpp session_shard.cpp sink_simulation_test.cpp
    world.cpp)
