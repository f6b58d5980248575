// What a fuzz target is without libFuzzer, in any build: repeats the inputs that it is given as
// files or directories, or makes up random ones, from `-seed=` as many as `-runs=` says. Each file
// is named before it runs; a random input that fails names its seed.
#include <algorithm>
#include <csignal>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <string>
#include <string_view>
#include <system_error>
#include <vector>

#include <dlfcn.h>

#include "proto/base/environment.h"

namespace {

int (*target)(const uint8_t* data, std::size_t size) = nullptr;

volatile std::sig_atomic_t seed_now = 0;

// The process ends with the first failure: there is nobody to disturb.
void name_seed(int /*signal*/) {
    std::fprintf(stderr, "failed with -seed=%ld -runs=1\n", static_cast<long>(seed_now));
}

void run(std::string_view input) {
    (void)target(reinterpret_cast<const uint8_t*>(input.data()), input.size());
}

void run_random(uint64_t seed) {
    constexpr uint64_t kBytesMax = 4'096;
    quorate::Random random(seed);
    std::string input(random.below(kBytesMax), '\0');
    for (char& byte : input)
        byte = static_cast<char>(random.below(256));
    run(input);
}

bool run_file(const std::filesystem::path& path) {
    std::ifstream file(path, std::ios::binary);
    if (!file) return false;
    std::fprintf(stderr, "running %s\n", path.c_str());
    run(std::string(std::istreambuf_iterator<char>(file), {}));
    return true;
}

// False when something cannot be read, or a directory is empty.
bool run_path(const std::filesystem::path& path) {
    std::error_code error;
    if (!std::filesystem::is_directory(path, error)) return run_file(path);
    std::vector<std::filesystem::path> paths(std::filesystem::directory_iterator(path, error), {});
    std::sort(paths.begin(), paths.end());
    return !paths.empty() && std::all_of(paths.begin(), paths.end(), run_path);
}

}  // namespace

int main(int argc, char** argv) {
    uint64_t seed = 1;
    uint64_t runs = 0;
    const std::string name = std::string(argc > 1 ? argv[1] : "") + "_fuzz";
    target = reinterpret_cast<decltype(target)>(dlsym(RTLD_DEFAULT, name.c_str()));
    if (target == nullptr) {
        std::fprintf(stderr, "ERROR: the first argument must name a fuzz target, such as raft\n");
        return 1;
    }
    for (int i = 2; i < argc; ++i) {
        const std::string_view argument = argv[i];
        if (argument.starts_with("-seed=")) {
            seed = std::strtoull(argv[i] + 6, nullptr, 10);
        } else if (argument.starts_with("-runs=")) {
            runs = std::strtoull(argv[i] + 6, nullptr, 10);
        } else if (!run_path(argument)) {
            std::fprintf(stderr, "ERROR: cannot read inputs from %s\n", argv[i]);
            return 1;
        }
    }
    (void)std::signal(SIGABRT, name_seed);
    for (; runs > 0; --runs, ++seed) {
        seed_now = static_cast<std::sig_atomic_t>(seed);
        run_random(seed);
    }
    return 0;
}
