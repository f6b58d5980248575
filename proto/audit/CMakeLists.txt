target_sources(proto_formats PRIVATE audit_chain.cpp)
