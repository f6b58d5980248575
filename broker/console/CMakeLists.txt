file(GLOB_RECURSE web_files CONFIGURE_DEPENDS web/*)
set(runbook "${PROJECT_SOURCE_DIR}/docs/runbook.md")
set(assets "${CMAKE_CURRENT_BINARY_DIR}/assets.cpp")
file(GLOB protos CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/proto/quorate/v1/*.proto")
set(descriptors "${CMAKE_CURRENT_BINARY_DIR}/descriptors.pb")
add_custom_command(
    OUTPUT "${descriptors}"
    COMMAND protobuf::protoc --proto_path "${PROJECT_SOURCE_DIR}/proto" --include_imports
            --include_source_info --descriptor_set_out "${descriptors}" ${protos}
    DEPENDS ${protos} protobuf::protoc
    VERBATIM)
add_custom_command(
    OUTPUT "${assets}"
    COMMAND "${CMAKE_COMMAND}" "-DWEB=${CMAKE_CURRENT_SOURCE_DIR}/web" "-DRUNBOOK=${runbook}"
            "-DCHART_JS=${QUORATE_CHART_JS}" "-DDESCRIPTORS=${descriptors}" "-DOUT=${assets}"
            -P "${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake"
    DEPENDS embed.cmake ${web_files} ${QUORATE_CHART_JS} "${runbook}" "${descriptors}"
    VERBATIM)
quorate_library(quorate_console_assets SOURCES "${assets}")
target_link_libraries(broker_server PRIVATE quorate_console_assets)

target_sources(broker_server PRIVATE
    admin_calls.cpp browser_connection.cpp console_server.cpp failure.cpp methods.cpp openapi.cpp
    rest.cpp rest_routes.cpp router.cpp sessions.cpp)
target_sources(broker_http PRIVATE http.cpp reply_json.cpp)
target_sources(broker_auth PRIVATE json_text.cpp)
