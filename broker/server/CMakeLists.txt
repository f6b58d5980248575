quorate_library(quorate_server
    SOURCES admin_target.cpp broker.cpp connector_admin.cpp drainer.cpp listener_set.cpp loop_group.cpp
            certificate_source.cpp certificate_watch.cpp event_warnings.cpp link_diagnosis.cpp
            metrics_collector.cpp node_context.cpp node_health.cpp pid_file.cpp reconfigurer.cpp
            server.cpp settings.cpp settings_checks.cpp start_checks.cpp
            quorum_watch.cpp raft_summary.cpp sys_publisher.cpp watchdog.cpp salvage_command.cpp
    DEPS quorate_inspect quorate_console
    PRIVATE_DEPS quorate_import quorate_publish quorate_udp quorate_mqttsn quorate_quic
                 fmt::fmt quorate_pem quorate_wire OpenSSL::SSL nlohmann_json::nlohmann_json)

# The revision is that of the last configuration, which a commit renews.
find_package(Git QUIET)
set(revision unknown)
if(GIT_FOUND)
    execute_process(COMMAND "${GIT_EXECUTABLE}" describe --always --dirty --tags
                    WORKING_DIRECTORY "${CMAKE_SOURCE_DIR}" OUTPUT_VARIABLE described
                    OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
    if(described)
        set(revision "${described}")
    endif()
    if(EXISTS "${CMAKE_SOURCE_DIR}/.git/logs/HEAD")
        set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS
                     "${CMAKE_SOURCE_DIR}/.git/logs/HEAD")
    endif()
endif()
set_source_files_properties(server.cpp PROPERTIES
                            COMPILE_DEFINITIONS "QUORATE_REVISION=\"${revision}\"")

quorate_executable(quorate SOURCES main.cpp DEPS quorate_server quorate_jemalloc)
