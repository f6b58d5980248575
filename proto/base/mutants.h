// Whether tests can switch on mutants, the deliberate bugs that prove a checker. The CMake option
// QUORATE_MUTANTS decides it for a whole build directory. In the product every `mutated` is
// constant false and costs nothing.
#pragma once

namespace quorate {

#ifdef QUORATE_MUTANTS
inline constexpr bool kWithMutants = true;
#else
inline constexpr bool kWithMutants = false;
#endif

}  // namespace quorate
