# How every target of the project is compiled: the language level, warnings, sanitizers, and the
# functions that declare targets. A layer is one library, made of batches; each folder adds its
# sources to a batch by name.

option(QUORATE_TESTS "Build the tests" ON)
# A new compiler's warning is for developers to fix, and must not stop a user's build.
option(QUORATE_WERROR "Treat warnings as errors" ${QUORATE_TESTS})
option(QUORATE_FUZZ "Build the libFuzzer targets (clang only)" OFF)
option(QUORATE_MUTANTS "Let tests switch on deliberate bugs; never for a server in use" OFF)
option(QUORATE_UNITY "Compile the sources of a target in batches, which is several times as fast" ON)
set(QUORATE_SANITIZE "" CACHE STRING "Sanitizers: empty, address (with undefined) or thread")
set(QUORATE_PROFILE "" CACHE STRING "Profile-guided optimization with gcc: empty, generate or use")

if(NOT (CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_GREATER_EQUAL 16) AND
   NOT (CMAKE_CXX_COMPILER_ID STREQUAL "Clang" AND CMAKE_CXX_COMPILER_VERSION VERSION_GREATER_EQUAL 22))
    message(FATAL_ERROR "Quorate needs GCC 16 or clang 22, but ${CMAKE_CXX_COMPILER} is "
                        "${CMAKE_CXX_COMPILER_ID} ${CMAKE_CXX_COMPILER_VERSION}. Put a newer compiler "
                        "on PATH, and remove ${CMAKE_BINARY_DIR}. See deploy/README.md.")
endif()
set(CMAKE_CXX_STANDARD 23)
# No source is a module, and a source that is scanned for modules cannot be part of a batch.
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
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
# Debian's Abseil includes <ciso646>, for which the standard library of GCC 16 has a #warning.
target_compile_options(quorate_flags INTERFACE -Wno-cpp)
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
    if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
        # Both shorten the build and keep every check: the instruction selector of -O0, and, where
        # speed does not matter, checks by a call instead of inline.
        target_compile_options(quorate_flags INTERFACE "SHELL:-mllvm -fast-isel")
        set(QUORATE_OUTLINED_CHECKS -fsanitize-address-outline-instrumentation)
    endif()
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
if(QUORATE_MUTANTS)
    target_compile_definitions(quorate_flags INTERFACE QUORATE_MUTANTS)
endif()

if(QUORATE_PROFILE STREQUAL "generate")
    set(QUORATE_PROFILE_FLAGS -fprofile-generate -fprofile-update=prefer-atomic)
    target_link_options(quorate_flags INTERFACE -fprofile-generate)
elseif(QUORATE_PROFILE STREQUAL "use")
    # What the training never ran, such as TLS, is optimized as usual and not for size. Without
    # counts the build would be a plain one that nobody notices.
    set(QUORATE_PROFILE_FLAGS -fprofile-use -fprofile-partial-training -fprofile-correction -flto
                              -Werror=missing-profile)
    target_link_options(quorate_flags INTERFACE -flto=auto --param=hot-bb-count-ws-permille=999)
elseif(QUORATE_PROFILE)
    message(FATAL_ERROR "QUORATE_PROFILE is '${QUORATE_PROFILE}'; expected '', generate or use")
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
    set_target_properties(${name} PROPERTIES UNITY_BUILD ON
                                             UNITY_BUILD_BATCH_SIZE ${QUORATE_BATCH_SIZE})
    set_source_files_properties(${QUORATE_UNITY_EXCLUSIONS} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
    # gcc takes an included source for a header and warns about its file-local types.
    target_compile_options(${name} PRIVATE $<$<CXX_COMPILER_ID:GNU>:-Wno-subobject-linkage>)
endfunction()

# quorate_optimize(level name ...): 3 for code that every message passes through, 2 for what some
# do, and 1 or g for the rest. Under a sanitizer the rest is not optimized at all, which halves its
# time to compile.
function(quorate_optimize level)
    foreach(name IN LISTS ARGN)
        if(QUORATE_SANITIZE AND level MATCHES "[1g]")
            target_compile_options(${name} PRIVATE -O0 ${QUORATE_OUTLINED_CHECKS})
        else()
            target_compile_options(${name} PRIVATE $<$<CONFIG:Release>:-O${level}>)
        endif()
    endforeach()
endfunction()

# gcc stops inlining when a unit has grown by 40 %. In the largest batches of the message path,
# that costs up to 5 % more instructions per message.
function(quorate_inline_more)
    foreach(name IN LISTS ARGN)
        target_compile_options(${name} PRIVATE
            $<$<AND:$<CONFIG:Release>,$<CXX_COMPILER_ID:GNU>>:--param=inline-unit-growth=80>)
    endforeach()
endfunction()

# For the batches that bench/train.py exercises. See deploy/release/optimize.sh.
function(quorate_profiled)
    if(NOT QUORATE_PROFILE)
        return()
    endif()
    # A profile names functions by their file. ccache would make the paths relative in the first
    # build only, since it passes the flags of the second to the compiler as they are.
    set(launcher ${CMAKE_CXX_COMPILER_LAUNCHER})
    list(FILTER launcher EXCLUDE REGEX "^CCACHE_BASEDIR=")
    foreach(name IN LISTS ARGN)
        target_compile_options(${name} PRIVATE ${QUORATE_PROFILE_FLAGS})
        set_target_properties(${name} PROPERTIES CXX_COMPILER_LAUNCHER "${launcher}")
    endforeach()
endfunction()

# quorate_batches(name ... [LEVEL level] DEPS lib ...): each is one translation unit, which folders
# fill with target_sources. A library or program contains the batches that its DEPS name.
function(quorate_batches)
    cmake_parse_arguments(ARG "" "LEVEL" "DEPS" ${ARGN})
    foreach(name IN LISTS ARG_UNPARSED_ARGUMENTS)
        add_library(${name} OBJECT)
        target_link_libraries(${name} PUBLIC quorate_flags ${ARG_DEPS})
        quorate_unity(${name})
        if(DEFINED ARG_LEVEL)
            quorate_optimize(${ARG_LEVEL} ${name})
        endif()
    endforeach()
endfunction()

# quorate_library(name [SOURCES a.cpp ...] DEPS lib ...)
function(quorate_library name)
    cmake_parse_arguments(ARG "" "" "SOURCES;DEPS" ${ARGN})
    add_library(${name} STATIC ${ARG_SOURCES})
    target_link_libraries(${name} PUBLIC quorate_flags ${ARG_DEPS})
    quorate_unity(${name})
endfunction()

# quorate_executable(name SOURCES a.cpp ... DEPS lib ...)
function(quorate_executable name)
    cmake_parse_arguments(ARG "" "" "SOURCES;DEPS" ${ARGN})
    add_executable(${name} ${ARG_SOURCES})
    target_link_libraries(${name} PRIVATE quorate_flags ${ARG_DEPS})
    quorate_unity(${name})
endfunction()

# quorate_generated(name folder a.pb.cc ...): the output of protoc, with its headers in the folder.
# Sanitizers need every object of a program; generated code has no need of the warnings.
function(quorate_generated name folder)
    add_library(${name} STATIC ${ARGN})
    target_include_directories(${name} SYSTEM PUBLIC "${folder}")
    target_link_libraries(${name} PUBLIC protobuf::libprotobuf)
    target_compile_options(${name} PRIVATE -w)
    if(QUORATE_SANITIZE STREQUAL "address")
        target_compile_options(${name} PRIVATE -fsanitize=address,undefined -fno-sanitize=vptr)
    elseif(QUORATE_SANITIZE STREQUAL "thread")
        target_compile_options(${name} PRIVATE -fsanitize=thread)
    endif()
    if(QUORATE_FUZZ)
        target_compile_options(${name} PRIVATE -fsanitize=fuzzer-no-link)
    endif()
endfunction()
