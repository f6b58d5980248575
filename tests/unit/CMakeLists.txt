# Optimising is half of the time a test takes to compile; the time it runs is spent in the code under
# test.
add_compile_options(-O0)
set(folders base audit backup mqtt storage link raft lease sessions topics meta control shard stream group node
            steward router net channel access config content queues auth hook tracing admin app inspect ctl bench
            formats connector_definition)
list(APPEND folders console)
list(APPEND folders dtls)
list(APPEND folders sparkplug_payload)
list(APPEND folders udp)
list(APPEND folders quic)
list(APPEND folders connector_bridge)
list(APPEND folders connector_modbus)
list(APPEND folders mqttsn)
list(APPEND folders connector_postgres connector_sink)
list(APPEND folders connector_http connector_kafka)
# Compiles much of cluster once more, with mistakes, whose tests are not about memory.
if(NOT QUORATE_SANITIZE)
    list(APPEND folders rules)
endif()
foreach(folder ${folders})
    if(EXISTS "${CMAKE_CURRENT_SOURCE_DIR}/${folder}/CMakeLists.txt")
        add_subdirectory(${folder})
    endif()
endforeach()
