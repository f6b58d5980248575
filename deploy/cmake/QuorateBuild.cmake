# How every target of the project is compiled: the language level, warnings, sanitizers, and the two
# functions that declare a library and a test. A library is one folder; it lists its sources by name.

option(QUORATE_TESTS "Build the tests" ON)
# A new compiler's warning is for developers to fix, and must not stop a user's build.
option(QUORATE_WERROR "Treat warnings as errors" ${QUORATE_TESTS})
option(QUORATE_FUZZ "Build the libFuzzer targets (clang only)" OFF)
option(QUORATE_JEMALLOC "Link jemalloc into the server" ON)
option(QUORATE_UNITY "Compile the sources of a target in batches, which is about twice as fast" ON)
set(QUORATE_SANITIZE "" CACHE STRING "Sanitizers: empty, address (with undefined) or thread")

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}/bin")
if(NOT CMAKE_BUILD_TYPE)
    set(CMAKE_BUILD_TYPE Release CACHE STRING "" FORCE)
endif()

find_program(CCACHE_PROGRAM ccache)
if(CCACHE_PROGRAM AND NOT CMAKE_CXX_COMPILER_LAUNCHER)
    # With these settings, all checkouts share one cache, and precompiled headers are cached too.
    # -Werror changes no object file, so builds with and without it share their results. ccache
    # prints the warnings of a result again, and CI fails for them.
    set(CMAKE_CXX_COMPILER_LAUNCHER env "CCACHE_BASEDIR=${PROJECT_SOURCE_DIR}" CCACHE_NOHASHDIR=1
                                    CCACHE_IGNOREOPTIONS=-Werror
                                    CCACHE_SLOPPINESS=pch_defines,time_macros "${CCACHE_PROGRAM}")
endif()

add_library(quorate_flags INTERFACE)
target_include_directories(quorate_flags INTERFACE "${PROJECT_SOURCE_DIR}")
target_compile_options(quorate_flags INTERFACE -Wall -Wextra -Wshadow -Wconversion -Wsign-conversion
                                               -fno-omit-frame-pointer)
if(QUORATE_WERROR)
    target_compile_options(quorate_flags INTERFACE -Werror)
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
    target_compile_options(quorate_flags INTERFACE -Wthread-safety)
endif()
if(CMAKE_BUILD_TYPE STREQUAL "Release" AND NOT QUORATE_SANITIZE)
    target_compile_options(quorate_flags INTERFACE -fstack-protector-strong
                                                   -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=3)
    if(CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
        target_compile_options(quorate_flags INTERFACE -fcf-protection)
    endif()
    target_compile_definitions(quorate_flags INTERFACE _GLIBCXX_ASSERTIONS)
    target_link_options(quorate_flags INTERFACE -Wl,-z,relro,-z,now)
endif()
if(QUORATE_SANITIZE STREQUAL "address")
    # Without what doubles the time to compile and finds little: a null pointer ends the program
    # anyway, and object sizes and dynamic types are what the address sanitizer guards.
    target_compile_options(quorate_flags INTERFACE -fsanitize=address,undefined
                                                   -fno-sanitize=null,object-size,vptr
                                                   -fno-sanitize-recover=all)
    target_link_options(quorate_flags INTERFACE -fsanitize=address,undefined)
elseif(QUORATE_SANITIZE STREQUAL "thread")
    target_compile_options(quorate_flags INTERFACE -fsanitize=thread)
    target_link_options(quorate_flags INTERFACE -fsanitize=thread)
elseif(QUORATE_SANITIZE)
    message(FATAL_ERROR "QUORATE_SANITIZE is '${QUORATE_SANITIZE}'; expected '', address or thread")
endif()
if(QUORATE_SANITIZE AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    # What the sanitizers add hides from this warning that a value was set.
    target_compile_options(quorate_flags INTERFACE -Wno-maybe-uninitialized)
endif()
if(QUORATE_FUZZ)
    target_compile_options(quorate_flags INTERFACE -fsanitize=fuzzer-no-link)
endif()

# Messages name files from the project's root, so a compiler cache serves every checkout.
target_compile_options(quorate_flags INTERFACE "-fmacro-prefix-map=${PROJECT_SOURCE_DIR}/=")

set(unity_exclusions_file "${CMAKE_CURRENT_LIST_DIR}/unity_exclusions.txt")
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${unity_exclusions_file}")
file(STRINGS "${unity_exclusions_file}" QUORATE_UNITY_EXCLUSIONS REGEX "^[^#]")
list(TRANSFORM QUORATE_UNITY_EXCLUSIONS PREPEND "${PROJECT_SOURCE_DIR}/")

# Most of the time to compile a source goes into its headers; a batch parses them once.
function(quorate_unity name)
    if(NOT QUORATE_UNITY)
        return()
    endif()
    set_target_properties(${name} PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 10)
    set_source_files_properties(${QUORATE_UNITY_EXCLUSIONS} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
    # gcc takes an included source for a header and warns about its file-local types.
    target_compile_options(${name} PRIVATE $<$<CXX_COMPILER_ID:GNU>:-Wno-subobject-linkage>)
endfunction()

# quorate_optimize(level name ...): for code that no message passes through, where -O3 only makes
# the build longer. Under a sanitizer it is not optimized at all, which halves its time to compile.
function(quorate_optimize level)
    foreach(name IN LISTS ARGN)
        if(TARGET ${name} AND QUORATE_SANITIZE)
            target_compile_options(${name} PRIVATE -O0)
        elseif(TARGET ${name})
            target_compile_options(${name} PRIVATE $<$<CONFIG:Release>:${level}>)
        endif()
    endforeach()
endfunction()

# quorate_library(name SOURCES a.cpp ... DEPS lib ... [PRIVATE_DEPS lib ...])
# DEPS are what the headers expose, PRIVATE_DEPS what only the sources use.
function(quorate_library name)
    cmake_parse_arguments(ARG "" "" "SOURCES;DEPS;PRIVATE_DEPS" ${ARGN})
    add_library(${name} STATIC ${ARG_SOURCES})
    target_link_libraries(${name} PUBLIC quorate_flags ${ARG_DEPS} PRIVATE ${ARG_PRIVATE_DEPS})
    quorate_unity(${name})
endfunction()

# quorate_executable(name SOURCES a.cpp ... DEPS lib ...)
function(quorate_executable name)
    cmake_parse_arguments(ARG "" "" "SOURCES;DEPS" ${ARGN})
    add_executable(${name} ${ARG_SOURCES})
    target_link_libraries(${name} PRIVATE quorate_flags ${ARG_DEPS})
    quorate_unity(${name})
endfunction()

# Compiles a target of tests at the level QUORATE_TEST_LEVEL of its folder, with the precompiled
# headers of that level (tests/CMakeLists.txt).
function(quorate_test_headers name)
    target_compile_options(${name} PRIVATE -O${QUORATE_TEST_LEVEL})
    if(TARGET quorate_test_headers_${QUORATE_TEST_LEVEL})
        target_precompile_headers(${name} REUSE_FROM quorate_test_headers_${QUORATE_TEST_LEVEL})
    endif()
endfunction()

# quorate_test(name SOURCES a.cpp ... DEPS lib ...): a Catch2 program, run by ctest under its name.
function(quorate_test name)
    cmake_parse_arguments(ARG "" "" "SOURCES;DEPS" ${ARGN})
    add_executable(${name} ${ARG_SOURCES})
    target_link_libraries(${name} PRIVATE quorate_flags ${ARG_DEPS} quorate_catch)
    quorate_unity(${name})
    quorate_test_headers(${name})
    # gcc 12 sees overlapping copies in inlined std::string concatenation that are none (GCC bug
    # 105651); tests concatenate freely.
    target_compile_options(${name} PRIVATE $<$<CXX_COMPILER_ID:GNU>:-Wno-restrict>)
    add_test(NAME ${name} COMMAND ${name})
    set_tests_properties(${name} PROPERTIES TIMEOUT 600)
endfunction()

# quorate_fuzzer(name SOURCES a.cpp ... DEPS lib ...): a libFuzzer program with QUORATE_FUZZ.
# Otherwise one that repeats inputs, built with the tests so that it cannot fall behind the code.
function(quorate_fuzzer name)
    cmake_parse_arguments(ARG "" "" "SOURCES;DEPS" ${ARGN})
    if(QUORATE_FUZZ)
        add_executable(${name} ${ARG_SOURCES})
        target_link_options(${name} PRIVATE -fsanitize=fuzzer)
    else()
        add_executable(${name} ${ARG_SOURCES})
        target_link_libraries(${name} PRIVATE quorate_fuzz_replay)
        quorate_test_headers(${name})
    endif()
    target_link_libraries(${name} PRIVATE quorate_flags ${ARG_DEPS})
endfunction()
