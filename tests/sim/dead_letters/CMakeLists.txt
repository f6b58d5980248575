# Dead letters on a replicated shard.
quorate_test(dead_letters_simulation_test
             SOURCES ../sleepers/replica_set.cpp letter_world.cpp dead_letters_simulation_test.cpp
             DEPS quorate_rules_mutants fmt::fmt)
