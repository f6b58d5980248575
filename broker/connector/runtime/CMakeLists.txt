target_sources(connector_core PRIVATE
    forwarder.cpp head_skipper.cpp inbound_redrive.cpp dead_letter_writer.cpp loop_client.cpp manager.cpp
    output_gate.cpp partition_runner.cpp placement.cpp record.cpp saturation_watch.cpp
    session_pipe.cpp status.cpp status_reporter.cpp start_barrier.cpp
    crash_journal.cpp quarantine.cpp restorer.cpp store.cpp store_writer.cpp)
