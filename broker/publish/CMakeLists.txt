option(QUORATE_GRPC_PUBLISH "Serve the publish API on grpc:// listeners (needs libnghttp2)" ON)

# The pure part, which the fuzz targets link.
quorate_library(quorate_publish_codecs
    SOURCES http_codec.cpp json_body.cpp request.cpp
    DEPS quorate_auth quorate_mqtt
    PRIVATE_DEPS fmt::fmt quorate_beast nlohmann_json::nlohmann_json)
quorate_library(quorate_publish
    SOURCES admin_publisher.cpp api_connection.cpp caller.cpp gateway.cpp outcomes.cpp
    DEPS quorate_frontend quorate_publish_codecs
    PRIVATE_DEPS fmt::fmt)

if(QUORATE_GRPC_PUBLISH)
    pkg_check_modules(NGHTTP2 REQUIRED IMPORTED_TARGET libnghttp2)
    # Only the messages: the calls are served on the event loops, without gRPC's threads.
    set(stem "${CMAKE_CURRENT_BINARY_DIR}/quorate/v1/publish")
    add_custom_command(
        OUTPUT "${stem}.pb.cc" "${stem}.pb.h"
        COMMAND protobuf::protoc --proto_path "${PROJECT_SOURCE_DIR}/proto"
                --cpp_out "${CMAKE_CURRENT_BINARY_DIR}" quorate/v1/publish.proto
        DEPENDS "${PROJECT_SOURCE_DIR}/proto/quorate/v1/publish.proto" protobuf::protoc
        VERBATIM)
    set_source_files_properties("${stem}.pb.cc" PROPERTIES
                                COMPILE_OPTIONS -w SKIP_UNITY_BUILD_INCLUSION ON)
    target_sources(quorate_publish_codecs PRIVATE grpc_body.cpp grpc_codec.cpp "${stem}.pb.cc")
    target_include_directories(quorate_publish_codecs SYSTEM PRIVATE "${CMAKE_CURRENT_BINARY_DIR}")
    target_link_libraries(quorate_publish_codecs PRIVATE PkgConfig::NGHTTP2 protobuf::libprotobuf)
    target_compile_definitions(quorate_publish_codecs PUBLIC QUORATE_HAS_GRPC_PUBLISH)
endif()
