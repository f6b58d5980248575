# Apart from the rest, because quoratectl links it.
quorate_library(quorate_config DEPS quorate_proto quorate_yaml CLI11::CLI11)
quorate_optimize(1 quorate_config)

# The folder of an optional feature adds its own.
add_library(broker_dependencies INTERFACE)
target_link_libraries(broker_dependencies INTERFACE
    quorate_cluster quorate_config quorate_beast quorate_wslay prometheus-cpp::core valijson
    PkgConfig::ARGON2 PkgConfig::CRYPT PkgConfig::CURL PkgConfig::LIBUV PkgConfig::REGEX)

set(hot broker_frontend broker_net broker_edge connector_core)
set(warm connector_sinks connector_gateways broker_http)
set(cold broker_auth broker_security broker_admin broker_server)
quorate_batches(${hot} broker_event_loop LEVEL 3 DEPS broker_dependencies)
quorate_batches(${warm} LEVEL 2 DEPS broker_dependencies)
quorate_batches(${cold} LEVEL 1 DEPS broker_dependencies)
quorate_inline_more(broker_frontend)
quorate_profiled(broker_frontend broker_net broker_event_loop)

foreach(folder net http auth hook tracing mqtt access audit config content history queues security
               tenants metrics frontend connector edge admin console import inspect admin_types
               server ctl)
    add_subdirectory(${folder})
endforeach()

# The best optimized first: of equivalent copies of an inline function, the linker keeps the first.
set(common ${hot} ${warm} ${cold})
set(kinds kinds_without_opcua)
if(TARGET connector_opcua)
    set(kinds connector_opcua kinds_with_opcua)
endif()
# Without the event loop, since the simulator has its own.
set(QUORATE_BROKER_BATCHES ${common} ${kinds} PARENT_SCOPE)
quorate_library(quorate_broker DEPS broker_event_loop ${common} ${kinds})

quorate_executable(quorate SOURCES server/main.cpp
    DEPS broker_event_loop ${common} ${kinds} quorate_jemalloc)
set_source_files_properties(server/main.cpp PROPERTIES
                            COMPILE_DEFINITIONS "QUORATE_REVISION=\"${QUORATE_REVISION}\"")

# The server as Debian 12 gets it: for the tests, and to be installed where `quorate` uses the
# unpacked open62541.
if(TARGET connector_opcua AND QUORATE_TESTS AND NOT QUORATE_SANITIZE)
    quorate_executable(quorate-without-opcua SOURCES server/main.cpp
        DEPS broker_event_loop ${common} kinds_without_opcua quorate_jemalloc)
    # So that what is installed or tested is never older than the server.
    add_dependencies(quorate quorate-without-opcua)
endif()
