target_sources(security_test_1 PRIVATE
    auth_chain_test.cpp go_auth_hash_test.cpp key_url_test.cpp password_hash_test.cpp scram_test.cpp
    token_keys_test.cpp token_verifier_test.cpp user_form_test.cpp verified_passwords_test.cpp
    work_pool_test.cpp)
target_sources(security_test_2 PRIVATE password_file_test.cpp)
target_sources(quorate_broker_support PRIVATE signing_key.cpp)
