foreach(folder net auth hook tracing mqtt access audit config content history queues security
               metrics frontend connector publish udp mqttsn quic admin console import inspect
               server ctl)
    add_subdirectory(${folder})
endforeach()
