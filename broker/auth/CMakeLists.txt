quorate_library(quorate_auth
    SOURCES auth_chain.cpp go_auth_hash.cpp jwks_download.cpp key_url.cpp
            password_file.cpp password_hash.cpp password_prompt.cpp
            scram.cpp secret.cpp token_keys.cpp token_verifier.cpp user_form.cpp
            verified_passwords.cpp work_pool.cpp
    DEPS quorate_base quorate_net_stages
    PRIVATE_DEPS quorate_mqtt OpenSSL::Crypto PkgConfig::ARGON2 PkgConfig::CRYPT PkgConfig::CURL
                 fmt::fmt nlohmann_json::nlohmann_json)
