target_sources(connector_gateways PRIVATE history.cpp)
