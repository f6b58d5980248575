# One fragment per group of targets, so that each stands beside its sources: config.cmake, ...
# A target NAME_fuzz reads its seeds from corpus/NAME and words from NAME.dict, if they exist.
quorate_library(quorate_fuzz_replay SOURCES replay_main.cpp DEPS quorate_base)
file(GLOB fragments CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/*.cmake")
foreach(fragment IN LISTS fragments)
    include("${fragment}")
endforeach()
