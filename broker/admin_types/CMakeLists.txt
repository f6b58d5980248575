target_sources(broker_security PRIVATE quotes.cpp)
