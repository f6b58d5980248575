target_sources(cluster_routing PRIVATE directory.cpp directory_table.cpp)
