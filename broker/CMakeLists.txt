foreach(folder net auth hook tracing mqtt access audit config content queues security metrics
               frontend connector publish udp mqttsn quic admin console import inspect server ctl)
    if(EXISTS "${CMAKE_CURRENT_SOURCE_DIR}/${folder}/CMakeLists.txt")
        add_subdirectory(${folder})
    endif()
endforeach()
