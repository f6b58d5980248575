target_sources(proto_core PRIVATE
    alarm.cpp assert.cpp base64.cpp bytes.cpp environment.cpp hash.cpp hex.cpp inline_runner.cpp
    log_format.cpp metrics.cpp payload_pool.cpp queue_pacer.cpp result.cpp version.cpp
    wake_batch.cpp)
target_sources(proto_formats PRIVATE
    addresses.cpp json_keys.cpp json_request.cpp json_string.cpp json_text.cpp limit_log.cpp
    log.cpp log_names.cpp password_input.cpp periodic_thread.cpp text_file.cpp timelines.cpp
    user_line.cpp)
set_source_files_properties(version.cpp TARGET_DIRECTORY proto_core PROPERTIES
                            COMPILE_DEFINITIONS "QUORATE_VERSION=\"${QUORATE_VERSION}\"")
