quorate_library(quorate_exchange
    SOURCES exchange.cpp ingress.cpp lane_client.cpp leaders.cpp parcel_codec.cpp parcel_meter.cpp
            large_message_gate.cpp post_office.cpp remote_outbound.cpp skipped_parcels.cpp
            link_payloads.cpp survey_fields.cpp traffic.cpp traffic_fields.cpp witness_writer.cpp
            history_fields.cpp
    DEPS quorate_routes quorate_shard quorate_stream quorate_lease quorate_group
    PRIVATE_DEPS fmt::fmt)
