target_sources(router_test_1 PRIVATE
    directory_cost_test.cpp directory_test.cpp disk_full_test.cpp fewer_commands_test.cpp
    flow_test.cpp lane_client_test.cpp lane_pacer_test.cpp let_go_driver_test.cpp may_act_test.cpp
    node_loop_port_test.cpp parcel_codec_test.cpp promotion_test.cpp remote_test.cpp
    route_driver_test.cpp sequencer_test.cpp series_test.cpp session_memory_test.cpp
    shard_leader_test.cpp shared_flights_test.cpp shared_leader_test.cpp shared_payloads_test.cpp
    shared_remote_test.cpp spread_parts_test.cpp survey_test.cpp traffic_test.cpp
    transfer_drain_test.cpp user_tally_test.cpp witness_test.cpp)
target_sources(router_test_2 PRIVATE
    kept_qos0_test.cpp leaders_test.cpp match_history_test.cpp migration_test.cpp owner_test.cpp
    part_plan_test.cpp read_errors_test.cpp resend_order_test.cpp session_feed_test.cpp
    shared_nodes_test.cpp)
add_subdirectory(nodes)
target_sources(router_test_1 PRIVATE connector_batcher_test.cpp)
