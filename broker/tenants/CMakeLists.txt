target_sources(broker_edge PRIVATE tenant_usage.cpp usage_sums.cpp usage_table.cpp)
