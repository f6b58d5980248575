target_sources(connector_gateways PRIVATE
    canonical_text.cpp definition.cpp element.cpp loop_graph.cpp newer_keys.cpp reading.cpp
    redaction.cpp section.cpp)
