// A program with the mutants of the workers links some classes twice (see CMakeLists.txt), and ASan
// would reject their vtables.
extern "C" const char* __asan_default_options() {  // NOLINT: ASan looks for this name
    return "detect_odr_violation=0";
}
