target_sources(cluster_state PRIVATE
    histories.cpp history_log.cpp history_records.cpp history_scan.cpp)
