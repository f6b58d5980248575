find_file(QUORATE_CHART_JS chart.min.js PATHS /usr/share/javascript/chart.js NO_DEFAULT_PATH
          DOC "Chart.js 3 or 4 as one script, for the web console")
if(NOT QUORATE_CHART_JS)
    message(FATAL_ERROR "The web console needs Chart.js. Install libjs-chart.js, or configure with "
                        "-DQUORATE_CHART_JS=FILE.")
endif()

file(GLOB_RECURSE web_files CONFIGURE_DEPENDS web/*)
set(runbook "${PROJECT_SOURCE_DIR}/docs/runbook.md")
set(assets "${CMAKE_CURRENT_BINARY_DIR}/assets.cpp")
add_custom_command(
    OUTPUT "${assets}"
    COMMAND "${CMAKE_COMMAND}" "-DWEB=${CMAKE_CURRENT_SOURCE_DIR}/web" "-DRUNBOOK=${runbook}"
            "-DCHART_JS=${QUORATE_CHART_JS}" "-DOUT=${assets}"
            -P "${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake"
    DEPENDS embed.cmake ${web_files} "${QUORATE_CHART_JS}" "${runbook}"
    VERBATIM)
quorate_library(quorate_console_assets SOURCES "${assets}")

# The part without I/O, which the unit tests and the fuzz target link.
quorate_library(quorate_console_router
    SOURCES failure.cpp http.cpp json_text.cpp methods.cpp router.cpp sessions.cpp
    DEPS quorate_net
    PRIVATE_DEPS fmt::fmt quorate_beast nlohmann_json::nlohmann_json protobuf::libprotobuf
                 OpenSSL::Crypto)
quorate_library(quorate_console
    SOURCES admin_calls.cpp browser_connection.cpp console_server.cpp
    DEPS quorate_admin quorate_net
    PRIVATE_DEPS quorate_console_router quorate_console_assets fmt::fmt gRPC::grpc++ OpenSSL::SSL)
