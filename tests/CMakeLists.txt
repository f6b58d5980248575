# See unit/rounds.h.
if(QUORATE_SANITIZE)
    add_compile_definitions(QUORATE_SANITIZED)
endif()

find_program(MOLD_PROGRAM mold)
if(MOLD_PROGRAM)
    add_link_options(-fuse-ld=mold)
endif()

# Precompiled headers, one set for each optimization level of test cases. clang's contain the path of
# the checkout, so a compiler cache could not share them.
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    # Some libraries add it, and a precompiled header is valid only with the same macros.
    add_compile_options(-pthread)
    set(catch "<catch2/catch.hpp>")
    if(Catch2_VERSION VERSION_GREATER_EQUAL 3)
        set(catch "<catch2/catch_all.hpp>")
    endif()
    file(CONFIGURE OUTPUT empty.cpp CONTENT "")
    foreach(level 0 1)
        set(name quorate_test_headers_${level})
        add_library(${name} OBJECT "${CMAKE_CURRENT_BINARY_DIR}/empty.cpp")
        target_link_libraries(${name} PRIVATE quorate_flags quorate_catch)
        target_compile_options(${name} PRIVATE -O${level})
        target_precompile_headers(${name} PRIVATE
            <algorithm> <array> <atomic> <charconv> <chrono> <condition_variable> <deque> <filesystem>
            <fstream> <functional> <future> <map> <memory> <mutex> <optional> <set> <span> <string>
            <thread> <unordered_map> <variant> <vector> ${catch})
    endforeach()
endif()

set(QUORATE_TEST_LEVEL 0)
foreach(folder unit sim fuzz interop)
    add_subdirectory(${folder})
endforeach()
