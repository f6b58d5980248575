# Client events on a replicated shard and on whole clusters.
target_sources(whole_simulation_test_1 PRIVATE
    cluster_events_test.cpp event_world.cpp shard_events_test.cpp)
target_sources(whole_sim_1 PRIVATE event_checker.cpp)
