# Every state of a small Raft group.
target_sources(cluster_sim_2 PRIVATE
    flight.cpp member.cpp raft_search.cpp scope.cpp world.cpp world_checks.cpp)
target_sources(simulation_test_1 PRIVATE raft_search_mutants_test.cpp raft_search_test.cpp)
quorate_executable(quorate-raft-search SOURCES search_main.cpp DEPS quorate_cluster_sim CLI11::CLI11)
quorate_optimize(g quorate-raft-search)
