# What connectors keep in shards and in `meta`, through the crashes of the disk layer.
get_target_property(sources quorate_meta SOURCES)
list(TRANSFORM sources PREPEND "${PROJECT_SOURCE_DIR}/cluster/meta/")
quorate_library(quorate_meta_mutants SOURCES ${sources}
                DEPS quorate_rules_mutants quorate_raft PRIVATE_DEPS fmt::fmt)
quorate_test(connector_state_test
             SOURCES connector_state_test.cpp partition_world.cpp record_world.cpp
             DEPS quorate_disk_sim quorate_meta_mutants fmt::fmt)
