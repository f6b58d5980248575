quorate_library(quorate_frontend
    SOURCES access_desk.cpp admission.cpp auth_failures.cpp authenticator.cpp client.cpp
            client_event_recorder.cpp client_history.cpp connection_log.cpp log_topics.cpp
            outcome_tracer.cpp
            client_rates.cpp cluster_publisher.cpp end_reason.cpp event_notices.cpp front_end.cpp
            front_end_metrics.cpp gateway_desk.cpp history_deliveries.cpp history_desk.cpp
            hook_acl.cpp hook_rights.cpp
            limit_events.cpp live_holds.cpp local_publisher.cpp local_subscriptions.cpp
            loop_context.cpp memory_queues.cpp message_tracer.cpp node_mode.cpp order_desk.cpp
            origin_stamper.cpp payload_turns.cpp
            publish_desk.cpp publish_pacer.cpp replay_schedule.cpp retained_desk.cpp
            route_cache.cpp session_deliveries.cpp session_desk.cpp sessionless_publisher.cpp
            shared_budgets.cpp shared_deliveries.cpp subscription_desk.cpp
            subscription_rights.cpp sys_desk.cpp traffic_sampler.cpp
            sparkplug/birth_cache.cpp sparkplug/certificate_reader.cpp
            sparkplug/certificate_writer.cpp sparkplug/death_times.cpp sparkplug/sparkplug_desk.cpp
    DEPS quorate_sparkplug_payload quorate_security quorate_metrics quorate_tracing quorate_channel
         quorate_history
    PRIVATE_DEPS fmt::fmt)
