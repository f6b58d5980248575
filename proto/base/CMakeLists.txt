quorate_library(quorate_base
    SOURCES assert.cpp bytes.cpp environment.cpp hash.cpp limit_log.cpp log.cpp log_format.cpp
            metrics.cpp queue_pacer.cpp result.cpp
    DEPS Threads::Threads
    PRIVATE_DEPS PkgConfig::XXHASH fmt::fmt spdlog::spdlog)
