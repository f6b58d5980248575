quorate_library(quorate_runtime
    SOURCES cluster.cpp cluster_nodes.cpp cluster_nodes_orders.cpp node_look.cpp
    DEPS quorate_port quorate_worker quorate_backup quorate_node
    PRIVATE_DEPS fmt::fmt)
