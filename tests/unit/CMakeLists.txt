quorate_library(quorate_cluster_support DEPS quorate_cluster quorate_catch)
quorate_library(quorate_broker_support DEPS quorate_broker quorate_catch)
quorate_test_headers(0 quorate_cluster_support quorate_broker_support)

quorate_test(proto_test BATCHES 2 DEPS quorate_proto)
quorate_test(storage_test BATCHES 2 DEPS quorate_cluster quorate_faulty_files)
quorate_test(raft_test BATCHES 2 DEPS quorate_cluster)
quorate_test(group_test BATCHES 4 DEPS quorate_cluster_support quorate_faulty_files)
quorate_test(state_test BATCHES 3 DEPS quorate_cluster_support quorate_broker)
quorate_test(router_test BATCHES 2 DEPS quorate_cluster_support)
# Its models and schedules run for minutes without optimization.
quorate_test(rules_test BATCHES 2 LEVEL 1 DEPS quorate_cluster_support)
quorate_test(net_test BATCHES 3 DEPS quorate_broker_support)
quorate_test(frontend_test BATCHES 2 DEPS quorate_broker_support)
quorate_test(security_test BATCHES 2 DEPS quorate_broker_support)
quorate_test(admin_test BATCHES 2 DEPS quorate_broker)
quorate_test(connector_test BATCHES 1 DEPS quorate_broker)
quorate_test(tools_test BATCHES 1 DEPS quorate_ctl quorate_bench_load quorate_bench_raft)

foreach(folder base audit backup mqtt storage link raft lease sessions topics meta control shard stream
               group node steward router net channel access config content queues auth hook tracing
               admin app inspect ctl bench formats console dtls sparkplug_payload udp quic mqttsn rules
               connector_definition connector_bridge connector_modbus connector_postgres connector_sink
               connector_api connector_http connector_kafka connector_runtime connector_sql
               connector_republish connector_gateway connector_opcua connector_bacnet history publish)
    add_subdirectory(${folder})
endforeach()
