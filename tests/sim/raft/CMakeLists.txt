# The Raft core alone, in virtual time.
set(sources campaign.cpp counters.cpp disk.cpp faults.cpp network.cpp placement.cpp plan.cpp
            replica.cpp replica_faults.cpp shrink.cpp simulation.cpp strangers.cpp trace.cpp ../message_text.cpp observers/checkers.cpp
            observers/log_mirror.cpp observers/membership_checker.cpp observers/read_checker.cpp)
quorate_library(quorate_raft_sim SOURCES ${sources} DEPS quorate_raft quorate_sim_kernel
                PRIVATE_DEPS quorate_sim_commit fmt::fmt)
quorate_test(raft_simulation_test SOURCES raft_simulation_test.cpp DEPS quorate_raft_sim)
# The same with a core that has known bugs: each must be noticed.
quorate_library(quorate_raft_sim_mutants SOURCES ${sources}
                DEPS quorate_raft_mutants quorate_sim_kernel PRIVATE_DEPS quorate_sim_commit fmt::fmt)
quorate_test(raft_mutants_test SOURCES raft_mutants_test.cpp
             DEPS quorate_raft_sim_mutants fmt::fmt)
