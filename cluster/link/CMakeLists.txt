quorate_library(quorate_link
    SOURCES calls.cpp completion.cpp core.cpp core_peers.cpp incoming_stream.cpp link.cpp
            outgoing_stream.cpp receipts.cpp resolver.cpp send_queue.cpp tls_files.cpp transport.cpp
            bounded_port.cpp wire/batch.cpp wire/handshake.cpp wire/peer.cpp
    DEPS quorate_base
    PRIVATE_DEPS quorate_wire absl::synchronization OpenSSL::SSL OpenSSL::Crypto)
