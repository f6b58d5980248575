target_sources(broker_security PRIVATE
    access_file.cpp access_question.cpp acl_store.cpp audit_trail.cpp cluster_tokens.cpp
    credential_store.cpp line_tombstones.cpp message_rules.cpp public_issuer.cpp settings_auth.cpp
    settings_hook.cpp will_rights.cpp
    affected_by.cpp login_mark.cpp reload_opens.cpp rule_findings.cpp)
target_sources(broker_auth PRIVATE cluster_bans.cpp cluster_users.cpp record_fingerprint.cpp
    user_editor.cpp)
