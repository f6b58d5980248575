# Selects clang 16 or later as the compiler; clang 14 and 15 cannot compile the ranges library of
# libstdc++ 12. `cmake -P deploy/cmake/presets/clang.cmake` only checks that there is one.
if(CMAKE_CXX_COMPILER)
    set(quorate_clang "${CMAKE_CXX_COMPILER}")
    set(quorate_clang_advice "Name another compiler, or remove the build directory.")
else()
    find_program(quorate_clang NAMES clang++-16 clang++-19 clang++-18 clang++ NO_CACHE)
    set(quorate_clang_advice "Run deploy/install-deps.sh --tests.")
endif()
if(NOT quorate_clang)
    message(FATAL_ERROR "clang 16 or later is required; found none. ${quorate_clang_advice}")
endif()

execute_process(COMMAND "${quorate_clang}" --version OUTPUT_VARIABLE quorate_clang_banner)
if(NOT quorate_clang_banner MATCHES "clang version ([0-9]+)")
    message(FATAL_ERROR "clang 16 or later is required; ${quorate_clang} is not clang. "
                        "${quorate_clang_advice}")
elseif(CMAKE_MATCH_1 LESS 16)
    message(FATAL_ERROR "clang 16 or later is required; ${quorate_clang} is clang "
                        "${CMAKE_MATCH_1}. ${quorate_clang_advice}")
endif()
set(CMAKE_CXX_COMPILER "${quorate_clang}" CACHE STRING "")
