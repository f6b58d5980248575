quorate_test(auth_test
    SOURCES auth_chain_test.cpp go_auth_hash_test.cpp key_url_test.cpp
            password_file_test.cpp password_hash_test.cpp scram_test.cpp signing_key.cpp
            token_keys_test.cpp token_verifier_test.cpp verified_passwords_test.cpp work_pool_test.cpp
            user_form_test.cpp
    DEPS quorate_auth quorate_net_support OpenSSL::Crypto)
