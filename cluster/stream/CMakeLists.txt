target_sources(cluster_routing PRIVATE
    copy_link.cpp flat_run.cpp owner_gate.cpp publish_stream.cpp retained_survey.cpp
    shared_filter.cpp stream_acceptor.cpp)
