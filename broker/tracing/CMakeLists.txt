target_sources(broker_frontend PRIVATE topic_tail.cpp trace_context.cpp trace_hub.cpp)
target_sources(broker_http PRIVATE span_exporter.cpp)
target_sources(broker_auth PRIVATE trace_join.cpp)
