if(NOT TARGET quorate_connector_modbus)
    return()
endif()
set(connector "${PROJECT_SOURCE_DIR}/broker/connector")
quorate_test(modbus_simulation_test
    SOURCES poll_simulation.cpp poll_simulation_test.cpp write_simulation.cpp write_simulation_test.cpp
            "${connector}/gateway/attachment.cpp" "${connector}/gateway/writer.cpp"
            "${connector}/modbus/gateway.cpp" "${connector}/modbus/unit_writer.cpp"
    DEPS quorate_modbus_points quorate_shard)
target_compile_definitions(modbus_simulation_test PRIVATE QUORATE_MUTANTS=1)
