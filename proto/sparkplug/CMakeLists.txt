# The C++ of Sparkplug B's payload: a library without the project's warnings, as that of quorate/v1.
set(stem "${CMAKE_CURRENT_BINARY_DIR}/sparkplug_b")
add_custom_command(
    OUTPUT "${stem}.pb.cc" "${stem}.pb.h"
    COMMAND protobuf::protoc --proto_path "${CMAKE_CURRENT_SOURCE_DIR}"
            --cpp_out "${CMAKE_CURRENT_BINARY_DIR}" sparkplug_b.proto
    DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/sparkplug_b.proto" protobuf::protoc
    VERBATIM)
quorate_generated(quorate_sparkplug "${CMAKE_CURRENT_BINARY_DIR}" "${stem}.pb.cc")
target_link_libraries(proto_formats PUBLIC quorate_sparkplug)

target_sources(proto_formats PRIVATE payload.cpp payload_json.cpp records.cpp topic.cpp)
