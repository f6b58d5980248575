#include "broker/connector/runtime/crash_journal.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <charconv>
#include <cstring>
#include <filesystem>

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <climits>

#include "broker/connector/api/crash_scope.h"
#include "proto/base/environment.h"
#include "proto/base/number.h"
#include "proto/base/unique_fd.h"

namespace quorate::broker::connector {
namespace {

// Between the time and the connector in a file's name.
constexpr std::string_view kNewCrash = "+";
constexpr std::string_view kReportedCrash = "-";

std::atomic<const std::string*> crash_directory{nullptr};
std::atomic<const std::string*> crash_suspect{nullptr};
std::atomic<bool> crash_begun{false};
std::atomic<bool> crash_recorded{false};
std::array<struct sigaction, NSIG> earlier_handlers{};

// A signal handler must not allocate.
class StackText {
  public:
    StackText& operator<<(std::string_view text) {
        size_ += text.copy(bytes_.data() + size_, bytes_.size() - 1 - size_);
        return *this;
    }
    StackText& operator<<(uint64_t number) {
        std::array<char, 21> digits{};
        std::to_chars(digits.data(), &digits.back(), number);
        return *this << digits.data();
    }
    [[nodiscard]] const char* c_str() const { return bytes_.data(); }
    [[nodiscard]] std::size_t size() const { return size_; }

  private:
    std::array<char, PATH_MAX> bytes_{};
    std::size_t size_ = 0;
};

StackText crash_path(const std::string& directory, uint64_t at_ms, std::string_view connector,
                     bool reported = false) {
    return StackText() << directory << "/" << at_ms << (reported ? kReportedCrash : kNewCrash)
                       << connector;
}

void create_crash_file(const StackText& path) {
    const UniqueFd file(::open(path.c_str(), O_CREAT | O_WRONLY | O_CLOEXEC, 0600));
}

void record_crash(int signal, const std::string& directory) {
    const std::string* suspect = crash_suspect;
    const std::string_view own = CrashScope::connector();
    const std::string_view connector = own.empty() && suspect != nullptr ? *suspect : own;
    StackText line;
    line << "quorate: crashed with SIG" << ::sigabbrev_np(signal);
    if (connector.empty()) line << " while connectors were running";
    if (!connector.empty())
        line << (own.empty() ? " after starting connector " : " in connector ") << connector;
    line << "\n";
    [[maybe_unused]] const ssize_t written = ::write(STDERR_FILENO, line.c_str(), line.size());
    const StackText path =
        crash_path(directory, static_cast<uint64_t>(SystemClock().wall().count()), connector);
    create_crash_file(path);
    // Any other thread may have stopped because the node's own state is in doubt.
    if (own.empty()) return;
    crash_recorded = true;
    for (int left = 300; left > 0 && ::access(path.c_str(), F_OK) == 0; --left)
        ::poll(nullptr, 0, 10);
}

void on_fatal_signal(int signal, siginfo_t* info, void* context) {
    const std::string* directory = crash_directory;
    if (!crash_begun.exchange(true)) {
        if (directory != nullptr && CrashScope::any()) record_crash(signal, *directory);
    } else if (!CrashScope::connector().empty()) {
        ::poll(nullptr, 0, 4000);  // the first thread ends the process
    }
    const struct sigaction& earlier = earlier_handlers.at(static_cast<std::size_t>(signal));
    if ((earlier.sa_flags & SA_SIGINFO) != 0)
        earlier.sa_sigaction(signal, info, context);  // a sanitizer's
    (void)std::signal(signal, SIG_DFL);
    (void)std::raise(signal);
}

}  // namespace

CrashJournal::CrashJournal(const std::string& data_dir) : directory_(data_dir + "/crashes") {
    ::mkdir(directory_.c_str(), 0700);
    crash_directory = &directory_;
    struct sigaction action {};
    action.sa_sigaction = on_fatal_signal;
    action.sa_flags = SA_SIGINFO | SA_ONSTACK;
    for (const int each : CrashScope::kSignals)
        ::sigaction(each, &action, &earlier_handlers.at(static_cast<std::size_t>(each)));
}

CrashJournal::~CrashJournal() {
    for (const int each : CrashScope::kSignals)
        ::sigaction(each, &earlier_handlers.at(static_cast<std::size_t>(each)), nullptr);
    crash_directory = nullptr;
    crash_suspect = nullptr;
}

std::vector<Crash> CrashJournal::read(uint64_t now_ms) const {
    std::vector<Crash> crashes;
    std::error_code failure;
    for (std::filesystem::directory_iterator at(directory_, failure), end; !failure && at != end;
         at.increment(failure)) {
        const std::string name = at->path().filename().string();
        const std::size_t mark = std::min(name.find(kNewCrash), name.find(kReportedCrash));
        const auto at_ms = parse_number<uint64_t>(std::string_view(name).substr(0, mark));
        if (mark == std::string::npos || !at_ms) continue;
        Crash crash{*at_ms, name.substr(mark + 1), name[mark] == kReportedCrash.front()};
        if (std::max(now_ms, *at_ms) - std::min(now_ms, *at_ms) > kKeptMs) {
            remove(crash);
        } else {
            crashes.push_back(std::move(crash));
        }
    }
    std::ranges::sort(crashes, {}, &Crash::at_ms);
    return crashes;
}

void CrashJournal::add(const Crash& crash) const {
    create_crash_file(crash_path(directory_, crash.at_ms, crash.connector));
}

void CrashJournal::remove(const Crash& crash) const {
    ::unlink(crash_path(directory_, crash.at_ms, crash.connector, crash.reported).c_str());
}

void CrashJournal::mark_reported(const Crash& crash) const {
    (void)std::rename(crash_path(directory_, crash.at_ms, crash.connector).c_str(),
                      crash_path(directory_, crash.at_ms, crash.connector, true).c_str());
}

void CrashJournal::suspect(const std::string* connector) {
    crash_suspect = connector;
}

bool CrashJournal::dying() {
    return crash_recorded;
}

}  // namespace quorate::broker::connector
