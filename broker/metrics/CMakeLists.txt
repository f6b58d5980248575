quorate_library(quorate_metrics
    SOURCES broker_topics.cpp control_groups.cpp families.cpp http_endpoint.cpp http_server.cpp
            load_averages.cpp memory_watch.cpp node_figures.cpp retained_watch.cpp sys_topics.cpp
    DEPS quorate_runtime quorate_net quorate_config
    PRIVATE_DEPS fmt::fmt quorate_beast)
