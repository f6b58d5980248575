target_sources(broker_edge PRIVATE tenant_usage.cpp usage_table.cpp)
