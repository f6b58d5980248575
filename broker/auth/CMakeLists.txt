target_sources(broker_auth PRIVATE
    auth_chain.cpp go_auth_hash.cpp jwks_download.cpp key_url.cpp password_file.cpp
    password_hash.cpp password_prompt.cpp scram.cpp secret.cpp token_keys.cpp user_form.cpp
    verified_passwords.cpp work_pool.cpp)
target_sources(broker_http PRIVATE token_verifier.cpp)
