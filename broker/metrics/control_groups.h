// The control groups (cgroup v1 and v2) that limit this process, and the CPUs that it may use.
//
// Thread: any. Errors: a file that is missing or cannot be parsed sets no limit.
// `root` is put before every path that is read, for tests.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::broker {

struct ControlGroup {
    std::string folder;
    bool unified = false;  // cgroup v2

    // The numbers at the start of one of its files. Empty for "max" and -1, which mean no limit.
    [[nodiscard]] std::vector<uint64_t> numbers(std::string_view file) const;
};

// This process's group for the controller, and all its visible ancestors.
[[nodiscard]] std::vector<ControlGroup> control_groups(std::string_view controller,
                                                       const std::string& root = {});

// The CPUs in the calling thread's affinity mask, which reflects cpusets, but no more than the
// smallest CPU quota of its control groups, rounded up. At least 1.
[[nodiscard]] uint32_t usable_cpus(const std::string& root = {});

}  // namespace quorate::broker
