# The C++ of Sparkplug B's payload: a library without the project's warnings, as that of quorate/v1.
set(stem "${CMAKE_CURRENT_BINARY_DIR}/sparkplug_b")
add_custom_command(
    OUTPUT "${stem}.pb.cc" "${stem}.pb.h"
    COMMAND protobuf::protoc --proto_path "${CMAKE_CURRENT_SOURCE_DIR}"
            --cpp_out "${CMAKE_CURRENT_BINARY_DIR}" sparkplug_b.proto
    DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/sparkplug_b.proto" protobuf::protoc
    VERBATIM)
add_library(quorate_sparkplug STATIC "${stem}.pb.cc")
target_include_directories(quorate_sparkplug SYSTEM PUBLIC "${CMAKE_CURRENT_BINARY_DIR}")
target_link_libraries(quorate_sparkplug PUBLIC protobuf::libprotobuf)
target_compile_options(quorate_sparkplug PRIVATE -w)
if(QUORATE_SANITIZE STREQUAL "address")
    target_compile_options(quorate_sparkplug PRIVATE -fsanitize=address,undefined -fno-sanitize=vptr)
elseif(QUORATE_SANITIZE STREQUAL "thread")
    target_compile_options(quorate_sparkplug PRIVATE -fsanitize=thread)
endif()
if(QUORATE_FUZZ)
    target_compile_options(quorate_sparkplug PRIVATE -fsanitize=fuzzer-no-link)
endif()

quorate_library(quorate_sparkplug_payload
    SOURCES payload.cpp payload_json.cpp records.cpp topic.cpp
    DEPS quorate_base
    PRIVATE_DEPS quorate_sparkplug fmt::fmt nlohmann_json::nlohmann_json)
