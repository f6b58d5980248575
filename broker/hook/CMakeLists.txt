target_sources(broker_auth PRIVATE
    answer_cache.cpp auth_hook.cpp emqx_acl.cpp grpc_hook.cpp hook_replies.cpp hook_requests.cpp
    http_caller.cpp http_hook.cpp service_channel.cpp)
