target_sources(cluster_worker PRIVATE
    budget_enforcer.cpp flow/dead_letter_guard.cpp flow/publish_gate.cpp flow/queue_budgets.cpp
    flow/source_holds.cpp leader/delayed_picker.cpp
    flow/queue_supervisor.cpp flow/replica_probe.cpp flow/trim_plan.cpp flow/trim_rounds.cpp
    history/history_read_handler.cpp
    history/history_followers.cpp history/history_thread.cpp leader/client_announcer.cpp
    leader/count_sums.cpp leader/group_runner_base.cpp leader/kept_qos0.cpp leader/let_go_driver.cpp
    leader/outbox_driver.cpp leader/outbox_watch.cpp leader/part_balancer.cpp leader/queue_reconciler.cpp
    leader/route_driver.cpp leader/session_feed.cpp leader/shard_look.cpp leader/shard_runner.cpp
    leader/shared_flights.cpp leader/shared_leader.cpp leader/spread_leader.cpp
    leader/user_tally.cpp leader/wildcards_runner.cpp leadership_rounds.cpp publish/copy_desk.cpp
    publish/live_relay.cpp publish/match_history.cpp publish/node_routes.cpp publish/owner.cpp
    publish/part_chooser.cpp publish/part_plan.cpp publish/resend_order.cpp publish/sequencer.cpp
    publish/spread_gate.cpp
    publish/stream_desk.cpp publish/transfer_drain.cpp retained_replayer.cpp
    services/body_cache.cpp services/lane_pacer.cpp services/worker_lanes.cpp standalone_worker.cpp
    survey_responder.cpp worker_mode.cpp worker_nodes.cpp worker_router.cpp)
