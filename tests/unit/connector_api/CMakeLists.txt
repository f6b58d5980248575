# A program of its own, because it replaces getaddrinfo.
quorate_test(dialer_test BATCHES 1 DEPS quorate_broker)
target_sources(dialer_test_1 PRIVATE dialer_test.cpp)
