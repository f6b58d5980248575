target_sources(cluster_routing PRIVATE
    exchange.cpp ingress.cpp lane_client.cpp large_message_gate.cpp leaders.cpp
    link_payloads.cpp parcel_codec.cpp parcel_meter.cpp post_office.cpp remote_outbound.cpp
    skipped_parcels.cpp traffic.cpp witness_writer.cpp)
