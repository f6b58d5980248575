#include "broker/audit/audit_log.h"

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <functional>
#include <mutex>

#include <sys/resource.h>

#include "tests/unit/catch.h"
#include "tests/unit/storage/temp_dir.h"

namespace quorate::broker {
namespace {

class Rig {
  public:
    Rig() {
        LogOptions options;
        options.file = dir_.path() + "/log";
        auto opened = Logger::open(options);
        REQUIRE(opened.ok());
        logger_ = std::move(opened).value();
        audit.files.file = dir_.path() + "/audit.log";
        audit.client_files.file = dir_.path() + "/clients.log";
    }
    [[nodiscard]] std::unique_ptr<AuditLog> open() {
        auto opened = AuditLog::open(audit, Log(*logger_, "audit"));
        INFO((opened.ok() ? std::string() : opened.error().message));
        REQUIRE(opened.ok());
        return std::move(opened).value();
    }
    [[nodiscard]] std::vector<std::string> files() const {
        std::vector<std::string> out;
        for (const auto& each : std::filesystem::directory_iterator(dir_.path())) {
            if (each.path().filename().string().starts_with("audit.log"))
                out.push_back(each.path().string());
        }
        std::ranges::sort(out);
        // The one that is written has the shortest name.
        std::ranges::rotate(out, out.begin() + 1);
        return out;
    }
    // All lines there are, which have to follow each other.
    [[nodiscard]] AuditReader read() const {
        AuditReader reader;
        for (const std::string& file : files()) {
            std::ifstream in(file);
            for (std::string line; std::getline(in, line);) {
                const Status sound = reader.add(line);
                INFO((sound.ok() ? std::string() : sound.error().message));
                REQUIRE(sound.ok());
            }
        }
        REQUIRE(reader.finish().ok());
        return reader;
    }

    AuditOptions audit;

  private:
    const test::TempDir dir_;
    std::unique_ptr<Logger> logger_;
};

AuditEntry act(const std::string& name, std::size_t more = 0) {
    AuditEntry entry;
    entry.act = name;
    entry.after = std::string(more, 'x');
    return entry;
}

bool until(const std::function<bool()>& done) {
    std::mutex mutex;
    std::condition_variable never;
    std::unique_lock lock(mutex);
    for (int tries = 0; tries < 1'000; ++tries) {
        if (done()) return true;
        never.wait_for(lock, std::chrono::milliseconds(20));
    }
    return false;
}

// Files of this process may not grow beyond so many bytes.
class FileSizeLimit {
  public:
    explicit FileSizeLimit(uint64_t bytes) {
        std::signal(SIGXFSZ, SIG_IGN);
        REQUIRE(::getrlimit(RLIMIT_FSIZE, &before_) == 0);
        rlimit limit = before_;
        limit.rlim_cur = bytes;
        REQUIRE(::setrlimit(RLIMIT_FSIZE, &limit) == 0);
    }
    ~FileSizeLimit() { ::setrlimit(RLIMIT_FSIZE, &before_); }
    FileSizeLimit(const FileSizeLimit&) = delete;
    FileSizeLimit& operator=(const FileSizeLimit&) = delete;

  private:
    rlimit before_{};
};

}  // namespace

TEST_CASE("an audit log goes on after a restart where it ended", "[audit]") {
    Rig rig;
    for (int start = 0; start < 3; ++start) {
        const auto log = rig.open();
        log->note(act("one"));
        log->note(act("two"));
        log->stop();
    }
    CHECK(rig.read().lines() == 6);
    CHECK(rig.files().size() == 1);
    std::ofstream(rig.files()[0], std::ios::app) << R"({"n":7,"ti)";
    rig.open()->note(act("three"));
    CHECK(rig.read().lines() == 7);
    CHECK(rig.read().torn() == 1);
}

TEST_CASE("a line counts what was held back before it, however late it is written", "[audit]") {
    Rig rig;
    const auto log = rig.open();
    REQUIRE(log->due(1));
    constexpr int kLines = 200;
    for (int line = 0; line < kLines; ++line) {
        REQUIRE_FALSE(log->due(1));
        log->note(act("denied"), AuditSide::Client);
    }
    log->stop();
    std::ifstream in(rig.audit.client_files.file);
    int counted = 0;
    for (std::string line; std::getline(in, line);)
        counted += line.find(R"("held_back":1,)") == std::string::npos ? 0 : 1;
    CHECK(counted == kLines);
}

TEST_CASE("two processes never write one audit log, nor is another file taken for one", "[audit]") {
    Rig rig;
    const auto log = rig.open();
    CHECK_FALSE(AuditFiles::open(rig.audit.files).ok());
    rig.audit.files.file += "-not";
    std::ofstream(rig.audit.files.file) << "root:x:0:0:root:/:/bin/sh\n";
    CHECK_FALSE(AuditFiles::open(rig.audit.files).ok());
}

TEST_CASE("full files are kept beside it, so many, and the chain goes through them", "[audit]") {
    Rig rig;
    rig.audit.files.bytes_max = 1'000;
    rig.audit.files.older_max = 2;
    for (int start = 0; start < 5; ++start) {
        const auto log = rig.open();
        log->note(act("much", 900));
        log->stop();
        log->note(act("too late"));
    }
    CHECK(rig.files().size() == 3);  // the last of them is new and empty
    CHECK(rig.read().lines() == 2);
    CHECK(rig.read().mark().number == 5);
}

TEST_CASE("whatever clients cause, no line about an administrator is lost for it", "[audit]") {
    Rig rig;
    rig.audit.client_files.bytes_max = 1'000;
    rig.audit.client_files.older_max = 1;
    const auto log = rig.open();
    log->note(act("user put"));
    {
        const FileSizeLimit limit(300);  // nor while the disk takes nothing
        for (int i = 0; i < 2'000; ++i)
            log->note(act("connect", 4'000), AuditSide::Client);
        CHECK(log->counts().lost > 0);
        log->note(act("user remove"));
    }
    for (int i = 0; i < 50; ++i)
        log->note(act("connect", 900), AuditSide::Client);
    log->stop();
    CHECK(rig.read().lines() == 2);
}

TEST_CASE("what a full disk does not take waits, and is written when it has room", "[audit]") {
    Rig rig;
    rig.audit.files.bytes_max = 1U << 30;
    const auto log = rig.open();
    {
        const FileSizeLimit limit(300);
        for (int i = 0; i < 4; ++i)
            log->note(act("no room"));
        REQUIRE(until([&] { return log->counts().failing; }));
        for (int i = 0; i < 1'200; ++i)
            log->note(act("much", 4'000));
        CHECK(log->counts().lost > 0);
    }
    REQUIRE(until([&] { return !log->counts().failing; }));
    log->note(act("again"));
    log->stop();
    CHECK(rig.read().lines() + log->counts().lost == 1'205);
    CHECK(rig.read().torn() == 0);
}

}  // namespace quorate::broker
