quorate_library(quorate_frontend
    SOURCES access_desk.cpp auth_failures.cpp client.cpp client_rates.cpp front_end.cpp
            front_end_access.cpp front_end_auth.cpp front_end_limits.cpp front_end_metrics.cpp
            front_end_tracing.cpp limit_events.cpp local_subscriptions.cpp memory_queues.cpp
            order_desk.cpp publish_desk.cpp publish_pacer.cpp replay_schedule.cpp retained_desk.cpp
            route_cache.cpp session_deliveries.cpp session_desk.cpp shared_budgets.cpp
            subscription_desk.cpp subscription_rights.cpp
    DEPS quorate_security quorate_metrics quorate_tracing quorate_channel
    PRIVATE_DEPS fmt::fmt)
