quorate_library(quorate_link
    SOURCES calls.cpp completion.cpp core.cpp core_dialing.cpp core_peers.cpp incoming_stream.cpp
            failure_log.cpp link.cpp outgoing_stream.cpp peer_addresses.cpp
            receipts.cpp send_queue.cpp stream_writer.cpp transport.cpp
            system/bounded_port.cpp system/resolver.cpp system/tls_files.cpp
            system/corked_socket.cpp system/tsan_annotations.cpp
            wire/batch.cpp wire/fragment.cpp wire/handshake.cpp wire/peer.cpp
    DEPS quorate_base
    PRIVATE_DEPS quorate_pem quorate_wire absl::synchronization OpenSSL::SSL OpenSSL::Crypto)
