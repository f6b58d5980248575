# The objects of the command path, once more, with the places where a rule can be taken out.
set(sources)
foreach(folder lease topics sessions shard stream)
    get_target_property(names quorate_${folder} SOURCES)
    list(TRANSFORM names PREPEND "${PROJECT_SOURCE_DIR}/cluster/${folder}/")
    list(APPEND sources ${names})
endforeach()
get_target_property(names quorate_history_log SOURCES)
list(TRANSFORM names PREPEND "${PROJECT_SOURCE_DIR}/cluster/history/")
list(APPEND sources ${names})
foreach(name routes/directory_table exchange/lane_client exchange/traffic worker/publish/owner)
    list(APPEND sources "${PROJECT_SOURCE_DIR}/cluster/${name}.cpp")
endforeach()
quorate_library(quorate_rules_mutants
    SOURCES ${sources}
    DEPS quorate_base quorate_mqtt quorate_storage)
target_compile_definitions(quorate_rules_mutants PUBLIC QUORATE_MUTANTS=1)

set(QUORATE_TEST_LEVEL 1)
quorate_test(rules_test
    SOURCES ../shard/harness.cpp flow_rules_test.cpp holds_test.cpp lease_rules_test.cpp network.cpp owner_node.cpp publish_rules_test.cpp
            route_rules_test.cpp selector_rules_test.cpp session_rules_test.cpp survey_rules_test.cpp witness_rules_test.cpp
    DEPS quorate_rules_mutants)
# Its schedules, and the simulations that link the library, run for minutes without optimization.
target_compile_options(quorate_rules_mutants PRIVATE -O1)

# R-13 needs whole workers. Only their sources with mutants are compiled again. These objects come
# first on the linker's line, and so take the place of the product's.
set(sources leader/part_balancer.cpp leader/shard_runner.cpp leader/shared_leader.cpp
            leader/spread_leader.cpp publish/part_chooser.cpp worker_nodes.cpp)
list(TRANSFORM sources PREPEND "${PROJECT_SOURCE_DIR}/cluster/worker/")
quorate_library(quorate_spread_mutants SOURCES ${sources} asan_options.cpp DEPS quorate_worker)
target_compile_definitions(quorate_spread_mutants PRIVATE QUORATE_MUTANTS=1)
set(QUORATE_TEST_LEVEL 0)
quorate_test(spread_rules_test
    SOURCES network.cpp spread_cluster.cpp spread_rules_test.cpp
            $<TARGET_OBJECTS:quorate_spread_mutants> $<TARGET_OBJECTS:quorate_rules_mutants>
    DEPS quorate_worker)
target_compile_definitions(spread_rules_test PRIVATE QUORATE_MUTANTS=1)
target_link_options(spread_rules_test PRIVATE LINKER:--allow-multiple-definition)
