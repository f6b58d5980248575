cmake_minimum_required(VERSION 4.4)
project(quorate LANGUAGES CXX)
# The version of the programs and the package. A test keeps helm/quorate/Chart.yaml equal to it.
set(QUORATE_VERSION 0.7.0-dev)

list(APPEND CMAKE_MODULE_PATH "${CMAKE_CURRENT_SOURCE_DIR}/deploy/cmake")
include(QuorateMemory)
include(QuorateBuild)
include(QuorateRevision)
include(QuorateDependencies)
include(QuorateFeatures)

# Dependency order: each line may link only against what stands above it.
add_subdirectory(proto)
add_subdirectory(storage)
add_subdirectory(cluster)
add_subdirectory(broker)
add_subdirectory(bench)
if(QUORATE_TESTS)
    enable_testing()
    add_subdirectory(tests)
endif()
include(QuoratePackage)
