# The Raft core alone, in virtual time.
target_sources(cluster_sim_2 PRIVATE
    campaign.cpp counters.cpp disk.cpp faults.cpp network.cpp observers/checkers.cpp
    observers/log_mirror.cpp observers/membership_checker.cpp observers/read_checker.cpp
    placement.cpp plan.cpp replica.cpp replica_faults.cpp shrink.cpp simulation.cpp strangers.cpp
    trace.cpp)
target_sources(simulation_test_1 PRIVATE raft_mutants_test.cpp raft_simulation_test.cpp)
