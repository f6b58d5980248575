quorate_library(quorate_runtime
    SOURCES cluster.cpp cluster_nodes.cpp node_look.cpp standalone_node.cpp start_check.cpp
            start_survey.cpp
    DEPS quorate_port quorate_worker quorate_backup quorate_node
    PRIVATE_DEPS fmt::fmt)
