# The folder of an optional kind declares its option, and its library only if that is on.
foreach(folder api template definition sink bridge http kafka modbus postgres kinds runtime)
    add_subdirectory(${folder})
endforeach()
