target_sources(broker_edge PRIVATE
    admin_publisher.cpp api_connection.cpp caller.cpp gateway.cpp outcomes.cpp)
target_sources(broker_http PRIVATE http_codec.cpp json_body.cpp request.cpp)

if(NOT QUORATE_GRPC_PUBLISH)
    return()
endif()
target_link_libraries(broker_dependencies INTERFACE PkgConfig::NGHTTP2)
# Only the messages: the calls are served on the event loops, without gRPC's threads.
set(stem "${CMAKE_CURRENT_BINARY_DIR}/quorate/v1/publish")
add_custom_command(
    OUTPUT "${stem}.pb.cc" "${stem}.pb.h"
    COMMAND protobuf::protoc --proto_path "${PROJECT_SOURCE_DIR}/proto"
            --cpp_out "${CMAKE_CURRENT_BINARY_DIR}" quorate/v1/publish.proto
    DEPENDS "${PROJECT_SOURCE_DIR}/proto/quorate/v1/publish.proto" protobuf::protoc
    VERBATIM)
quorate_generated(quorate_publish_messages "${CMAKE_CURRENT_BINARY_DIR}" "${stem}.pb.cc")
# It parses what clients send, so it is hardened as our own code is.
target_link_libraries(quorate_publish_messages PRIVATE quorate_flags)
target_link_libraries(broker_http PRIVATE quorate_publish_messages)
target_sources(broker_http PRIVATE grpc_body.cpp grpc_codec.cpp)
target_compile_definitions(broker_dependencies INTERFACE QUORATE_HAS_GRPC_PUBLISH)
