target_sources(cluster_raft PRIVATE table_granter.cpp table_holder.cpp)
