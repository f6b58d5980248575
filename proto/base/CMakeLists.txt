quorate_library(quorate_base
    SOURCES assert.cpp base64.cpp bytes.cpp environment.cpp hash.cpp hex.cpp inline_runner.cpp
            json_string.cpp json_text.cpp limit_log.cpp log.cpp log_format.cpp metrics.cpp
            log_names.cpp password_input.cpp payload_pool.cpp queue_pacer.cpp result.cpp
            text_file.cpp user_line.cpp version.cpp wake_batch.cpp
    DEPS Threads::Threads
    PRIVATE_DEPS PkgConfig::XXHASH fmt::fmt spdlog::spdlog nlohmann_json::nlohmann_json)
set_source_files_properties(version.cpp PROPERTIES
                            COMPILE_DEFINITIONS "QUORATE_VERSION=\"${PROJECT_VERSION}\"")
