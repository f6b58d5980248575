target_sources(broker_auth PRIVATE
    answer_cache.cpp auth_hook.cpp grpc_hook.cpp hook_replies.cpp hook_requests.cpp
    http_caller.cpp http_hook.cpp request_line.cpp request_window.cpp service_channel.cpp)
