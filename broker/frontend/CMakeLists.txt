target_sources(broker_frontend PRIVATE
    access_desk.cpp admission.cpp auth_failures.cpp slowed_logins.cpp authenticator.cpp client.cpp
    client_event_recorder.cpp client_history.cpp client_rates.cpp cluster_publisher.cpp
    client_index.cpp connection_log.cpp denied_clients.cpp
    end_reason.cpp event_notices.cpp front_end.cpp front_end_metrics.cpp
    mqttsn_handler.cpp history_deliveries.cpp history_replayer.cpp hook_acl.cpp hook_rights.cpp
    limit_events.cpp live_holds.cpp local_publisher.cpp local_subscriptions.cpp log_topics.cpp
    loop_context.cpp memory_queues.cpp moved_clients.cpp
    queue_ranking.cpp message_tracer.cpp node_mode.cpp order_barrier.cpp
    origin_stamper.cpp outcome_tracer.cpp payload_scheduler.cpp publish_desk.cpp publish_pacer.cpp
    replay_batch.cpp
    replay_schedule.cpp retained_desk.cpp route_cache.cpp session_deliveries.cpp session_desk.cpp
    session_owner.cpp
    sessionless_publisher.cpp shared_budgets.cpp shared_deliveries.cpp sparkplug/birth_cache.cpp
    sparkplug/certificate_reader.cpp sparkplug/certificate_writer.cpp sparkplug/death_times.cpp
    sparkplug/sparkplug_handler.cpp subscription_rights.cpp sys_topic_handler.cpp tenant_login.cpp
    grant_desk.cpp job_desk.cpp open_jobs.cpp suspension_desk.cpp traffic_sampler.cpp)
target_sources(broker_edge PRIVATE envelope_sender.cpp subscription_desk.cpp)
