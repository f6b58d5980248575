# cmake -C deploy/cmake/presets/fuzz.cmake -S . -B build-fuzz -G Ninja
include("${CMAKE_CURRENT_LIST_DIR}/asan.cmake")
set(QUORATE_FUZZ ON CACHE BOOL "" FORCE)
