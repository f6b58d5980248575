target_sources(cluster_runtime PRIVATE
    cluster.cpp cluster_nodes.cpp damage_watch.cpp node_look.cpp standalone_node.cpp
    start_check.cpp start_survey.cpp)
