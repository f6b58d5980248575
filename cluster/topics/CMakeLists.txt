target_sources(cluster_routing PRIVATE
    destination.cpp group_parts.cpp replay.cpp retained_table.cpp route_records.cpp route_table.cpp
    selector.cpp shard_usage.cpp state_key.cpp)
