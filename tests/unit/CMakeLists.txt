# Optimising is half of the time a test takes to compile; the time it runs is spent in the code under
# test.
add_compile_options(-O0)
foreach(folder base audit backup mqtt storage link raft lease sessions topics meta control shard stream
               group node steward router net channel access config content queues auth hook tracing
               admin app inspect ctl bench formats console dtls sparkplug_payload udp quic mqttsn rules
               connector_definition connector_bridge connector_modbus connector_postgres connector_sink
               connector_api connector_http connector_kafka connector_runtime connector_sql
               connector_republish connector_gateway connector_opcua connector_bacnet history publish)
    add_subdirectory(${folder})
endforeach()
