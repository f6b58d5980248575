target_sources(proto_formats PRIVATE backup_file.cpp)
