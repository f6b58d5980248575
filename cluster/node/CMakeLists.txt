quorate_library(quorate_node
    SOURCES address_cache.cpp admission.cpp alone.cpp bootstrap_driver.cpp copy_keeper.cpp
            meta_asker.cpp
            meta_renewal.cpp meta_runner.cpp name_keeper.cpp names.cpp node_control.cpp
            node_control_watch.cpp node_file.cpp node_summary.cpp standing.cpp zone_keeper.cpp
    DEPS quorate_base quorate_control quorate_group quorate_lease quorate_link quorate_meta
    PRIVATE_DEPS quorate_storage fmt::fmt)
