foreach(folder publish udp mqttsn quic)
    add_subdirectory(${folder})
endforeach()
