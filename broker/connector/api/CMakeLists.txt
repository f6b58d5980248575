target_sources(connector_core PRIVATE
    crash_scope.cpp dead_letter.cpp dialer.cpp interrupt.cpp listing.cpp secrets.cpp)
