# Selects clang 22, which compiles against the standard library of GCC 16. QuorateBuild.cmake checks
# the version of a compiler that is named instead.
if(NOT CMAKE_CXX_COMPILER)
    find_program(quorate_clang NAMES clang++-22 NO_CACHE)
    if(NOT quorate_clang)
        message(FATAL_ERROR "clang++-22 is missing; run deploy/install-deps.sh --tests")
    endif()
    set(CMAKE_CXX_COMPILER "${quorate_clang}" CACHE STRING "")
endif()
