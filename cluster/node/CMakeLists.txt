target_sources(cluster_control PRIVATE
    address_cache.cpp admission.cpp alone.cpp bootstrap_driver.cpp copy_keeper.cpp level_gate.cpp
    meta_asker.cpp meta_renewal.cpp meta_runner.cpp name_reconciler.cpp names.cpp node_control.cpp
    node_control_watch.cpp node_file.cpp node_summary.cpp replacing.cpp seed_watch.cpp
    planned_moves.cpp standing.cpp zone_reconciler.cpp)
