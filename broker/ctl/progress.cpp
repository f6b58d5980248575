#include "broker/ctl/progress.h"

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <utility>

#include <sys/ioctl.h>
#include <unistd.h>

#include <fmt/format.h>

#include "broker/ctl/durations.h"
#include "broker/ctl/text.h"

namespace quorate::ctl {
namespace {

constexpr std::chrono::milliseconds kRedrawEvery{250};
constexpr std::chrono::milliseconds kLogAfter{3000};
constexpr std::chrono::milliseconds kLogEvery{10'000};

bool progress_drawn = false;

// Of standard error; 0: it is not a terminal that can rewrite a line.
std::size_t terminal_columns() {
    const char* type = std::getenv("TERM");
    winsize size{};
    if (type != nullptr && std::string_view(type) == "dumb") return 0;
    if (::ioctl(STDERR_FILENO, TIOCGWINSZ, &size) != 0) return 0;
    return size.ws_col == 0 ? std::size_t{80} : size.ws_col;
}

}  // namespace

void clear_progress() {
    if (std::exchange(progress_drawn, false)) std::fputs("\r\x1b[K", stderr);
}

Progress::Progress(const Request& request, std::string status)
    : request_(request), status_(std::move(status)) {}

void Progress::update(std::string status) {
    status_ = std::move(status);
    tick();
}

std::string Progress::line_at(std::chrono::milliseconds elapsed, bool terminal) {
    // Scripts capture the error of a short wait, and need no progress before it.
    if (request_.quiet || status_.empty() || (!terminal && request_.timeout <= kLogEvery))
        return "";
    if (elapsed < std::max(due_, terminal ? kRedrawEvery : kLogAfter)) return "";
    due_ = elapsed + (terminal ? kRedrawEvery : kLogEvery);
    const auto seconds = static_cast<uint64_t>(elapsed.count() / 1000);
    return fmt::format("[{}] {}", rounded_duration(seconds), escaped(status_));
}

void Progress::tick() {
    static const std::size_t columns = terminal_columns();
    const auto elapsed = std::chrono::steady_clock::now() - start_;
    const std::string line =
        line_at(std::chrono::duration_cast<std::chrono::milliseconds>(elapsed), columns > 0);
    if (line.empty()) return;
    progress_drawn = columns > 0;
    // A line that wraps cannot be rewritten.
    const std::string text = progress_drawn ? fmt::format("\r{:.{}}\x1b[K", line, columns - 1)
                                            : "quoratectl: " + line + "\n";
    std::fputs(text.c_str(), stderr);
}

}  // namespace quorate::ctl
