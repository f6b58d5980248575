# Sleeping clients on a replicated shard. It links the state machine with its mutants, which
# sanitizer builds do not compile.
if(NOT TARGET quorate_rules_mutants)
    return()
endif()
quorate_test(sleepers_simulation_test
             SOURCES replica_set.cpp sleeper_world.cpp sleepers_simulation_test.cpp
             DEPS quorate_rules_mutants fmt::fmt)
