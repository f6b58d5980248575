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
        # ccache tells GCC by its name. For a wrapper called c++, it would build this header again
        # in each checkout, and then every test.
        if(CCACHE_PROGRAM)
            set_property(TARGET ${name} PROPERTY CXX_COMPILER_LAUNCHER
                         env CCACHE_COMPILERTYPE=gcc ${CMAKE_CXX_COMPILER_LAUNCHER})
        endif()
        target_precompile_headers(${name} PRIVATE
            <algorithm> <array> <atomic> <charconv> <chrono> <condition_variable> <deque> <filesystem>
            <fstream> <functional> <future> <map> <memory> <mutex> <optional> <set> <span> <string>
            <thread> <unordered_map> <variant> <vector> ${catch})
    endforeach()
endif()

# quorate_test_headers(level name ...): compiles at that level, with its precompiled headers.
function(quorate_test_headers level)
    foreach(name IN LISTS ARGN)
        target_compile_options(${name} PRIVATE -O${level})
        if(TARGET quorate_test_headers_${level})
            target_precompile_headers(${name} REUSE_FROM quorate_test_headers_${level})
        endif()
    endforeach()
endfunction()

# quorate_test(name BATCHES count [LEVEL 1] DEPS lib ...): a Catch2 program of the batches NAME_1,
# NAME_2 and so on, which share NAME_settings. It is not optimized by default, since most tests spend
# their time in the product. It runs in the project's root: with the path of the checkout compiled
# in, a compiler cache could not serve another one.
function(quorate_test name)
    cmake_parse_arguments(ARG "" "BATCHES;LEVEL" "DEPS" ${ARGN})
    if(NOT ARG_LEVEL)
        set(ARG_LEVEL 0)
    endif()
    add_library(${name}_settings INTERFACE)
    target_link_libraries(${name}_settings INTERFACE ${ARG_DEPS} quorate_catch)
    add_executable(${name})
    foreach(number RANGE 1 ${ARG_BATCHES})
        quorate_batches(${name}_${number} DEPS ${name}_settings)
        quorate_test_headers(${ARG_LEVEL} ${name}_${number})
        target_link_libraries(${name} PRIVATE ${name}_${number})
        set_property(GLOBAL APPEND PROPERTY QUORATE_TEST_BATCHES ${name}_${number})
    endforeach()
    add_test(NAME ${name} COMMAND ${name} WORKING_DIRECTORY "${PROJECT_SOURCE_DIR}")
    set_tests_properties(${name} PROPERTIES TIMEOUT 600)
endfunction()

foreach(folder unit sim fuzz interop)
    add_subdirectory(${folder})
endforeach()

# For the runner: a program and one of its sources a line.
get_property(batches GLOBAL PROPERTY QUORATE_TEST_BATCHES)
set(listing "")
foreach(batch IN LISTS batches)
    string(REGEX REPLACE "_[0-9]+$" "" program ${batch})
    get_target_property(folder ${batch} SOURCE_DIR)
    get_target_property(sources ${batch} SOURCES)
    foreach(source IN LISTS sources)
        cmake_path(ABSOLUTE_PATH source BASE_DIRECTORY "${folder}" NORMALIZE)
        cmake_path(RELATIVE_PATH source BASE_DIRECTORY "${PROJECT_SOURCE_DIR}")
        string(APPEND listing "${program} ${source}\n")
    endforeach()
endforeach()
file(CONFIGURE OUTPUT sources.txt CONTENT "${listing}")
