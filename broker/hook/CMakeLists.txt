quorate_library(quorate_hook
    SOURCES answer_cache.cpp auth_hook.cpp emqx_acl.cpp grpc_hook.cpp hook_replies.cpp
            hook_requests.cpp http_caller.cpp http_hook.cpp service_channel.cpp
    DEPS quorate_base quorate_auth
    PRIVATE_DEPS quorate_mqtt quorate_pem quorate_wire OpenSSL::Crypto PkgConfig::CURL fmt::fmt
                 nlohmann_json::nlohmann_json)
