// A test case that switches on a mutant of the product. Every build compiles it, and only one with
// QUORATE_MUTANTS runs it. A case that also checks the sound product is a TEST_CASE, and asks
// `kWithMutants` before it goes on to the mutant.
#pragma once

#include "proto/base/mutants.h"
#include "tests/unit/catch.h"

#ifdef QUORATE_MUTANTS
#define MUTANT_CASE(...) TEST_CASE(__VA_ARGS__)
#else
#define MUTANT_CASE(...) [[maybe_unused]] static void INTERNAL_CATCH_UNIQUE_NAME(mutant_case_)()
#endif
