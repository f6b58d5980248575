quorate_library(quorate_router
    SOURCES cluster.cpp cluster_nodes.cpp cluster_nodes_orders.cpp directory.cpp directory_table.cpp exchange.cpp lane_client.cpp
            flow/budget_enforcer.cpp flow/publish_gate.cpp flow/queue_budgets.cpp flow/queue_supervisor.cpp
            flow/trim_plan.cpp
            leader/group_runner_base.cpp leader/kept_qos0.cpp leader/let_go_driver.cpp
            leader/route_driver.cpp leader/session_feed.cpp
            leader/shard_runner.cpp leader/shard_runner_outbox.cpp leader/shared_flights.cpp leader/shared_leader.cpp leader/user_tally.cpp
            leader/wildcards_runner.cpp look/count_sums.cpp look/node_look.cpp look/shard_look.cpp
            node_loop_port.cpp node_loop_streams.cpp owner.cpp nodes/copy_desk.cpp nodes/node_routes.cpp nodes/stream_desk.cpp
            nodes/live_relay.cpp nodes/transfer_drain.cpp leader/outbox_watch.cpp sequencer.cpp
            nodes/worker_nodes.cpp remote/ingress.cpp remote/leaders.cpp remote/parcel_codec.cpp remote/parcel_meter.cpp
            remote/post_office.cpp remote/remote_outbound.cpp remote/traffic_fields.cpp
            traffic.cpp worker_retained.cpp worker_rounds.cpp worker_router.cpp
    DEPS quorate_meta quorate_shard quorate_stream quorate_lease quorate_group quorate_steward quorate_backup quorate_node quorate_mqtt quorate_base
    PRIVATE_DEPS fmt::fmt)
