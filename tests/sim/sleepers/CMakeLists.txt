# Sleeping clients on a replicated shard.
quorate_test(sleepers_simulation_test
             SOURCES replica_set.cpp sleeper_world.cpp sleepers_simulation_test.cpp
             DEPS quorate_rules_mutants fmt::fmt)
