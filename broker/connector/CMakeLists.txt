# The folder of an optional kind declares its option, and lists its sources only if that is on.
foreach(folder api template definition sql sink gateway bacnet bridge history http kafka modbus
               opcua postgres republish kinds runtime)
    add_subdirectory(${folder})
endforeach()
