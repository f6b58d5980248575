# A history on a replicated shard.
target_sources(simulation_test_1 PRIVATE
    history_model.cpp history_simulation_test.cpp history_world.cpp)
