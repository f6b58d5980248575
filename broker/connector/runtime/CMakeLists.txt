quorate_library(quorate_connector_runtime
    SOURCES forwarder.cpp head_skipper.cpp inbound_redrive.cpp letter_keeper.cpp output_gate.cpp
            loop_client.cpp manager.cpp partition_runner.cpp placement.cpp record.cpp
            saturation_watch.cpp session_pipe.cpp status.cpp status_reporter.cpp store.cpp
            store_writer.cpp
    DEPS quorate_connector_kinds quorate_frontend
    PRIVATE_DEPS fmt::fmt)
