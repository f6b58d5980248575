# The bridge's core is compiled once more, with its mutants.
file(GLOB core CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/broker/connector/bridge/core/*.cpp")
quorate_test(bridge_simulation_test
    SOURCES ${core} bridge_blame_test.cpp bridge_retained_test.cpp bridge_simulation_test.cpp
            local_shard.cpp remote_broker.cpp world.cpp
    DEPS quorate_connector_template quorate_shard)
target_compile_definitions(bridge_simulation_test PRIVATE QUORATE_BRIDGE_MUTANTS)
