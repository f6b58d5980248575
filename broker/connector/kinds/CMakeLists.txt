quorate_library(quorate_connector_kinds SOURCES kinds.cpp DEPS quorate_connector_definition)
set(readers "")
foreach(kind bacnet bridge history http kafka modbus postgres republish)
    set(reader nullptr)
    if(TARGET quorate_connector_${kind})
        set(reader read_${kind})
        target_link_libraries(quorate_connector_kinds PRIVATE quorate_connector_${kind})
    endif()
    string(TOUPPER ${kind} name)
    list(APPEND readers QUORATE_READ_${name}=${reader})
endforeach()
if(NOT TARGET quorate_connector_opcua)
    target_compile_definitions(quorate_connector_kinds PRIVATE ${readers} QUORATE_READ_OPCUA=nullptr)
    return()
endif()
target_compile_definitions(quorate_connector_kinds PRIVATE ${readers} QUORATE_READ_OPCUA=read_opcua)
# The property is that of the program being linked.
set(wanted "$<NOT:$<BOOL:$<TARGET_PROPERTY:QUORATE_WITHOUT_OPCUA>>>")
target_link_libraries(quorate_connector_kinds
                      INTERFACE "$<${wanted}:$<LINK_ONLY:quorate_connector_opcua>>")

# The server as Debian 12 gets it: for the tests, and to be installed where `quorate` uses the
# unpacked open62541. Its own kinds.cpp displaces the library's, and all other code is shared.
if(QUORATE_TESTS)
    quorate_executable(quorate-without-opcua
        SOURCES kinds.cpp "${PROJECT_SOURCE_DIR}/broker/server/main.cpp"
        DEPS quorate_server quorate_jemalloc)
    target_compile_definitions(quorate-without-opcua PRIVATE ${readers} QUORATE_READ_OPCUA=nullptr)
    set_target_properties(quorate-without-opcua PROPERTIES QUORATE_WITHOUT_OPCUA TRUE)
endif()
