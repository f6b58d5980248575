cmake_minimum_required(VERSION 3.25)
# The version of the programs and the package. A test keeps helm/quorate/Chart.yaml equal to it.
project(quorate VERSION 0.4.0 LANGUAGES CXX)

list(APPEND CMAKE_MODULE_PATH "${CMAKE_CURRENT_SOURCE_DIR}/deploy/cmake")
include(QuorateBuild)
include(QuorateDependencies)
include(QuorateOpen62541)

# Dependency order: each line may link only against what stands above it.
add_subdirectory(proto)
add_subdirectory(storage)
add_subdirectory(cluster)
add_subdirectory(broker)
add_subdirectory(bench)
# So that what is installed or tested is never older than the server.
if(TARGET quorate-without-opcua AND NOT QUORATE_SANITIZE)
    add_dependencies(quorate quorate-without-opcua)
endif()
quorate_optimize(-O1 quorate_wire quorate_backup quorate_control quorate_config quorate_admin
                 quorate_inspect quorate_security quorate_server quorate_metrics quorate_import
                 quorate_hook quorate_console quorate_console_router quorate_connector_definition
                 quorate_connector_kinds quorate_mosquitto_db)
# Not for the server: the linker may pick any library's copy of an inline function.
quorate_optimize(-Og quorate_ctl quoratectl)
if(QUORATE_TESTS)
    enable_testing()
    add_subdirectory(tests)
endif()
include(QuoratePackage)
