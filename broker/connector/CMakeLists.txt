# The folder of an optional kind declares its option, and its library only if that is on.
foreach(folder api template definition sink bridge http kafka modbus postgres kinds runtime)
    if(EXISTS "${CMAKE_CURRENT_SOURCE_DIR}/${folder}/CMakeLists.txt")
        add_subdirectory(${folder})
    endif()
endforeach()
