foreach(folder link raft lease topics sessions history meta control shard stream group node backup
               steward routes exchange port worker runtime)
    add_subdirectory(${folder})
endforeach()
