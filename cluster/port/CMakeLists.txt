target_sources(cluster_routing PRIVATE local_port.cpp node_loop_port.cpp port_base.cpp)
