quorate_library(quorate_security
    SOURCES access_file.cpp access_question.cpp acl_store.cpp audit_trail.cpp cluster_bans.cpp
            cluster_tokens.cpp credential_store.cpp message_rules.cpp settings_auth.cpp
            settings_hook.cpp will_rights.cpp
    DEPS quorate_runtime quorate_access quorate_audit quorate_auth quorate_content quorate_hook
         quorate_config quorate_queues quorate_net
    PRIVATE_DEPS fmt::fmt quorate_tracing)
