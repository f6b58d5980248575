# Client events on a replicated shard and on whole clusters. The objects with mutants come first on
# the linker's line, and so take the place of the product's.
quorate_library(quorate_event_checker SOURCES event_checker.cpp
                PRIVATE_DEPS fmt::fmt nlohmann_json::nlohmann_json)
quorate_test(client_events_simulation_test
             SOURCES ../sleepers/replica_set.cpp ../whole/service/bystander.cpp
                     cluster_events_test.cpp event_world.cpp shard_events_test.cpp
                     $<TARGET_OBJECTS:quorate_spread_mutants> $<TARGET_OBJECTS:quorate_rules_mutants>
             DEPS quorate_whole_sim fmt::fmt)
target_compile_definitions(client_events_simulation_test PRIVATE QUORATE_MUTANTS=1)
target_link_options(client_events_simulation_test PRIVATE LINKER:--allow-multiple-definition)
