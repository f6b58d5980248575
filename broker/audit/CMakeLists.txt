target_sources(broker_security PRIVATE audit_files.cpp audit_gate.cpp audit_log.cpp)
