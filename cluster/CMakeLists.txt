foreach(folder link raft lease topics sessions meta control shard stream group node backup steward
               routes exchange port worker runtime)
    if(EXISTS "${CMAKE_CURRENT_SOURCE_DIR}/${folder}/CMakeLists.txt")
        add_subdirectory(${folder})
    endif()
endforeach()
