set(libraries Threads::Threads PkgConfig::XXHASH fmt::fmt spdlog::spdlog
              nlohmann_json::nlohmann_json OpenSSL::SSL OpenSSL::Crypto)
quorate_batches(proto_core LEVEL 3 DEPS ${libraries})
quorate_batches(proto_formats LEVEL 2 DEPS ${libraries})
quorate_profiled(proto_core)
quorate_library(quorate_proto DEPS proto_core proto_formats)

add_subdirectory(base)
add_subdirectory(audit)
add_subdirectory(backup)
add_subdirectory(mqtt)
add_subdirectory(pem)
add_subdirectory(quorate)
add_subdirectory(sparkplug)
