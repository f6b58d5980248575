target_sources(connector_core PRIVATE
    dead_letter.cpp dialer.cpp interrupt.cpp listing.cpp secrets.cpp)
