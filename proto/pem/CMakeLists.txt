quorate_library(quorate_pem
    SOURCES memory_file.cpp pem_file.cpp pem_mirror.cpp tls_probe.cpp validity.cpp
    DEPS quorate_base
    PRIVATE_DEPS OpenSSL::SSL OpenSSL::Crypto fmt::fmt)
