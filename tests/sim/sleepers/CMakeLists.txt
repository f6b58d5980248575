# Sleeping clients on a replicated shard.
target_sources(simulation_test_1 PRIVATE sleeper_world.cpp sleepers_simulation_test.cpp)
target_sources(cluster_sim_1 PRIVATE replica_set.cpp)
