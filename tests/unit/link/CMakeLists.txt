quorate_library(quorate_link_testing
    SOURCES node.cpp
    DEPS quorate_link quorate_catch)
quorate_test(link_test
    SOURCES address_test.cpp batch_test.cpp certificates.cpp flush_test.cpp fragment_test.cpp handshake_test.cpp host_test.cpp queue_test.cpp
            bounded_port_test.cpp question_test.cpp stop_test.cpp stranger_test.cpp tls_test.cpp wake_up_test.cpp
    DEPS quorate_link quorate_link_testing quorate_wire OpenSSL::Crypto)
