quorate_library(quorate_pem
    SOURCES pem_file.cpp pem_mirror.cpp
    DEPS quorate_base
    PRIVATE_DEPS OpenSSL::Crypto fmt::fmt)
