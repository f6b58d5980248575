target_sources(broker_security PRIVATE
    broker_topics.cpp control_groups.cpp families.cpp load_averages.cpp memory_watch.cpp
    node_figures.cpp retained_watch.cpp tenant_metrics.cpp)
target_sources(broker_http PRIVATE http_endpoint.cpp http_server.cpp)
