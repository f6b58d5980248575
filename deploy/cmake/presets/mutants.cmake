# cmake -C deploy/cmake/presets/mutants.cmake -S . -B build-mutants -G Ninja
set(CMAKE_BUILD_TYPE RelWithDebInfo CACHE STRING "")
# Without DASSERT: a checker must find the mutant, as in the product.
set(CMAKE_CXX_FLAGS_RELWITHDEBINFO "-Og -DNDEBUG -D_GLIBCXX_ASSERTIONS" CACHE STRING "")
set(QUORATE_MUTANTS ON CACHE BOOL "")
