# Every crash of every short story of a shard on one replica.
target_sources(cluster_sim_1 PRIVATE broker.cpp explorer.cpp story.cpp)
target_sources(simulation_test_1 PRIVATE crashes_test.cpp)
