target_sources(frontend_test_2 PRIVATE
    access_desk_test.cpp affected_clients_test.cpp
    among_others_test.cpp auth_failures_test.cpp authenticate_test.cpp
    client_reader_test.cpp
    client_rates_test.cpp client_transport_test.cpp close_log_test.cpp fake_port.cpp
    front_end_rig.cpp mqttsn_handler_test.cpp gathered_acks_test.cpp history_replayer_test.cpp
    history_filter_test.cpp local_subscriptions_test.cpp log_topics_test.cpp long_turn_test.cpp
    loop_visit_test.cpp memory_watch_test.cpp open_jobs_test.cpp
    order_barrier_test.cpp publish_desk_test.cpp
    publish_pacer_test.cpp replay_schedule_test.cpp retained_survey_test.cpp route_cache_test.cpp
    session_desk_test.cpp sessionless_publisher_test.cpp settings_test.cpp sparkplug_handler_test.cpp
    time_wheel_test.cpp moved_clients_test.cpp traffic_sampler_test.cpp watchdog_test.cpp)
