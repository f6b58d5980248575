# The folder of an optional kind declares its option, and its library only if that is on.
foreach(folder api template definition sql sink bridge history http kafka modbus postgres republish
               kinds runtime)
    add_subdirectory(${folder})
endforeach()
