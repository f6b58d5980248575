quorate_fuzzer(publish_fuzz SOURCES publish_fuzz.cpp
               DEPS quorate_publish_codecs nlohmann_json::nlohmann_json)
