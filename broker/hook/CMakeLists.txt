quorate_library(quorate_hook
    SOURCES answer_cache.cpp auth_hook.cpp service_channel.cpp
    DEPS quorate_base quorate_auth
    PRIVATE_DEPS quorate_pem quorate_wire OpenSSL::Crypto fmt::fmt)
