# Dead letters on a replicated shard.
target_sources(simulation_test_1 PRIVATE dead_letters_simulation_test.cpp letter_world.cpp)
