target_sources(cluster_runtime PRIVATE
    cluster.cpp cluster_nodes.cpp cluster_survey.cpp damage_watch.cpp node_look.cpp
    node_request.cpp
    repair_grants.cpp standalone_node.cpp start_check.cpp start_repair.cpp start_survey.cpp)
