#include "broker/metrics/memory_watch.h"

#include <filesystem>
#include <fstream>
#include <functional>
#include <thread>

#include <sched.h>
#include <unistd.h>

#include "broker/metrics/control_groups.h"
#include "tests/unit/catch.h"

namespace quorate::broker {
namespace {

// A tree of the system's files as machine_memory() sees it.
class FakeSystem {
  public:
    FakeSystem() {
        char name[] = "/tmp/quorate-memory-XXXXXX";
        root_ = ::mkdtemp(name);
    }
    ~FakeSystem() { std::filesystem::remove_all(root_); }
    void write(const std::string& path, const std::string& text) const {
        const std::filesystem::path file = root_ + path;
        std::filesystem::create_directories(file.parent_path());
        std::ofstream(file) << text;
    }
    [[nodiscard]] uint64_t memory() const { return machine_memory(root_); }
    [[nodiscard]] uint32_t cpus() const { return usable_cpus(root_); }

  private:
    std::string root_;
};

TEST_CASE("Levels begin at 70, 80 and 90 percent of the limit") {
    CHECK(overload_level(69, 100) == 0);
    CHECK(overload_level(70, 100) == 1);
    CHECK(overload_level(79, 100) == 1);
    CHECK(overload_level(80, 100) == 2);
    CHECK(overload_level(89, 100) == 2);
    CHECK(overload_level(90, 100) == 3);
    CHECK(overload_level(1000, 100) == 3);
    CHECK(overload_level(1000, 0) == 0);
}

TEST_CASE("What is given up brings the level below the last one") {
    CHECK(excess_bytes(95'000, 100'000) == 10'000);
    CHECK(overload_level(95'000 - excess_bytes(95'000, 100'000), 100'000) < 3);
    CHECK(excess_bytes(50'000, 100'000) == 0);
}

TEST_CASE("A process without control groups has the memory of its machine") {
    const FakeSystem nothing;
    CHECK(nothing.memory() == machine_memory("/nonexistent"));
    CHECK(nothing.memory() > resident_bytes());
}

TEST_CASE("The smallest limit of a control group and those above it counts, version 2") {
    const FakeSystem system;
    system.write("/proc/self/cgroup", "0::/pod/container\n");
    system.write("/sys/fs/cgroup/pod/container/memory.max", "max\n");
    CHECK(system.memory() == machine_memory("/nonexistent"));
    system.write("/sys/fs/cgroup/pod/memory.max", "8388608\n");
    CHECK(system.memory() == 8'388'608);
    system.write("/sys/fs/cgroup/pod/container/memory.max", "4194304\n");
    CHECK(system.memory() == 4'194'304);
    system.write("/sys/fs/cgroup/memory.max", "1048576\n");
    CHECK(system.memory() == 1'048'576);
}

TEST_CASE("The limit of a control group counts, version 1") {
    const FakeSystem system;
    system.write("/proc/self/cgroup", "5:cpu,cpuacct:/a\n4:memory:/docker/x\n");
    system.write("/sys/fs/cgroup/memory/docker/x/memory.limit_in_bytes", "2097152\n");
    system.write("/sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\n");
    CHECK(system.memory() == 2'097'152);
}

TEST_CASE("Files that say nothing sensible are no limit") {
    const FakeSystem system;
    system.write("/proc/self/cgroup", "nonsense\n:::\n0::relative\n0::/x\n");
    system.write("/sys/fs/cgroup/x/memory.max", "many\n");
    CHECK(system.memory() == machine_memory("/nonexistent"));
}

TEST_CASE("The smallest CPU quota of a control group and its ancestors counts, rounded up") {
    const FakeSystem system;
    const uint32_t all = system.cpus();
    std::function<void(const std::string&, const std::string&)> set_quota;
    SECTION("version 2") {
        system.write("/proc/self/cgroup", "0::/pod/container\n");
        set_quota = [&](const std::string& group, const std::string& quota) {
            system.write("/sys/fs/cgroup" + group + "/cpu.max",
                         (quota.empty() ? "max" : quota) + " 50000\n");
        };
    }
    SECTION("version 1") {
        const std::string mount = GENERATE("cpu", "cpu,cpuacct");
        // Without a cgroup namespace the path begins with a part that is not mounted.
        const std::string above = GENERATE("", "/docker/0123");
        system.write("/proc/self/cgroup",
                     "6:cpuset:/\n5:cpu,cpuacct:" + above + "/pod/container\n0::/\n");
        set_quota = [&, mount](const std::string& group, const std::string& quota) {
            const std::string folder = "/sys/fs/cgroup/" + mount + group;
            system.write(folder + "/cpu.cfs_quota_us", (quota.empty() ? "-1" : quota) + "\n");
            system.write(folder + "/cpu.cfs_period_us", "50000\n");
        };
    }
    set_quota("/pod/container", "");
    CHECK(system.cpus() == all);
    set_quota("/pod/container", "50001");
    CHECK(system.cpus() == std::min(all, 2U));
    for (const char* group : {"/pod/container", "/pod", ""}) {
        set_quota("/pod/container", "50000000");
        CHECK(system.cpus() == std::min(all, 1000U));
        set_quota(group, group[0] == 0 ? "1000" : "50000");
        CHECK(system.cpus() == 1);
        set_quota(group, "");
    }
}

TEST_CASE("A CPU quota that cannot be parsed is no limit") {
    const FakeSystem system;
    const uint32_t all = system.cpus();
    system.write("/proc/self/cgroup", "0::/\n");
    system.write("/sys/fs/cgroup/cpu.max", GENERATE("", "1000", "1000 0", "0 1000", "x y"));
    CHECK(system.cpus() == all);
}

TEST_CASE("Only the CPUs of the affinity mask count") {
    int pinned = -1;
    uint32_t cpus = 0;
    std::thread([&] {
        cpu_set_t one{};
        CPU_SET(static_cast<std::size_t>(::sched_getcpu()), &one);
        pinned = ::sched_setaffinity(0, sizeof(one), &one);
        cpus = usable_cpus();
    }).join();
    REQUIRE(pinned == 0);
    CHECK(cpus == 1);
}

}  // namespace
}  // namespace quorate::broker
