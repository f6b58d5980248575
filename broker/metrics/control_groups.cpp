#include "broker/metrics/control_groups.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <filesystem>
#include <fstream>
#include <optional>
#include <sstream>
#include <thread>

#include <sched.h>

namespace quorate::broker {
namespace {

bool is_folder(const std::string& path) {
    std::error_code failure;
    return std::filesystem::is_directory(path, failure);
}

// `list` is as in "cpu,cpuacct".
bool lists_controller(const std::string& list, std::string_view controller) {
    std::istringstream words(list);
    for (std::string word; std::getline(words, word, ',');) {
        if (word == controller) return true;
    }
    return false;
}

void add_with_ancestors(const std::string& mount, std::string path, bool unified,
                        std::vector<ControlGroup>& out) {
    // A container without a cgroup namespace sees the host's path, while its own group is mounted.
    while (!path.empty() && !is_folder(mount + path))
        path.erase(0, path.find('/', 1));
    for (; path.size() > 1; path.resize(path.rfind('/')))
        out.push_back({mount + path, unified});
    out.push_back({mount, unified});
}

uint32_t affinity_cpus() {
    std::array<cpu_set_t, 8> mask{};  // 8,192 CPUs, the most that Linux can be built for
    if (::sched_getaffinity(0, sizeof(mask), mask.data()) != 0)
        return std::thread::hardware_concurrency();
    return static_cast<uint32_t>(CPU_COUNT_S(sizeof(mask), mask.data()));
}

std::optional<uint64_t> quota_cpus(const ControlGroup& group) {
    std::vector<uint64_t> values = group.numbers(group.unified ? "cpu.max" : "cpu.cfs_quota_us");
    if (!group.unified && values.size() == 1) {
        const std::vector<uint64_t> more = group.numbers("cpu.cfs_period_us");
        values.insert(values.end(), more.begin(), more.end());
    }
    if (values.size() != 2 || values[0] == 0 || values[1] == 0) return std::nullopt;
    const uint64_t quota_us = values[0];
    const uint64_t period_us = values[1];
    return (quota_us - 1) / period_us + 1;
}

}  // namespace

std::vector<uint64_t> ControlGroup::numbers(std::string_view file) const {
    std::vector<uint64_t> out;
    std::ifstream in(folder + "/" + std::string(file));
    for (std::string word; in >> word;) {
        uint64_t value = 0;
        if (std::from_chars(word.data(), word.data() + word.size(), value).ec != std::errc()) break;
        out.push_back(value);
    }
    return out;
}

// Lines of /proc/self/cgroup: "0::/path" in v2, "7:cpu,cpuacct:/path" in v1.
std::vector<ControlGroup> control_groups(std::string_view controller, const std::string& root) {
    std::vector<ControlGroup> out;
    const std::string mounts = root + "/sys/fs/cgroup";
    std::ifstream in(root + "/proc/self/cgroup");
    for (std::string line; std::getline(in, line);) {
        std::istringstream fields(line);
        std::string hierarchy;
        std::string controllers;
        std::string path;
        std::getline(std::getline(std::getline(fields, hierarchy, ':'), controllers, ':'), path);
        if (!path.starts_with('/')) continue;
        if (controllers.empty()) {
            add_with_ancestors(mounts, path, true, out);
        } else if (lists_controller(controllers, controller)) {
            const std::filesystem::path own = std::filesystem::path(mounts) / controller;
            const std::filesystem::path joint = std::filesystem::path(mounts) / controllers;
            add_with_ancestors(is_folder(own) ? own : joint, path, false, out);
        }
    }
    return out;
}

uint32_t usable_cpus(const std::string& root) {
    uint64_t cpus = std::max(affinity_cpus(), 1U);
    for (const ControlGroup& group : control_groups("cpu", root))
        cpus = std::min(cpus, quota_cpus(group).value_or(cpus));
    return static_cast<uint32_t>(cpus);
}

}  // namespace quorate::broker
