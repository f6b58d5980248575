#include "tests/sim/whole/clients/lines.h"

#include <algorithm>
#include <array>
#include <utility>

#include <sys/socket.h>

#include "proto/base/assert.h"

namespace quorate::sim::whole {
namespace {

constexpr std::size_t kFeedBytes = 60'000;  // less than a loop reads in a turn
constexpr std::size_t kMayBlockBytes = 32'768;
// Linux doubles it. The default differs between machines, and a seed must not.
constexpr int kSocketBytes = 106'496;

}  // namespace

Micros Lines::arrival(Micros& last) {
    last = std::max(
        last, stage_.now() + stage_.plan.delay_us + random_.below(stage_.plan.delay_spread_us + 1));
    return last - stage_.now();
}

uint64_t Lines::open(LineEnd& end, uint32_t node) {
    const uint64_t number = next_++;
    Line& line = lines_[number];
    line.end = &end;
    line.node = node;
    const Micros delay = arrival(line.to_server);
    if (loops_of_(node) == nullptr) {
        tell_lost(number, line, false);
        return number;
    }
    line.loop = static_cast<uint32_t>(random_.below(stage_.plan.loops));
    stage_.after(delay, node, [this, number] { accept(number); });
    return number;
}

void Lines::accept(uint64_t number) {
    const auto found = lines_.find(number);
    if (found == lines_.end() || found->second.end == nullptr) return;
    Line& line = found->second;
    std::array<int, 2> ends{};
    ASSERT(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends.data()) == 0,
           "there are descriptors");
    for (const int end : ends)
        ::setsockopt(end, SOL_SOCKET, SO_SNDBUF, &kSocketBytes, sizeof kSocketBytes);
    line.socket = UniqueFd(ends[0]);
    loops_of_(line.node)->connect(line.loop, ends[1]);
    feed(line);
}

void Lines::send(uint64_t number, std::string bytes) {
    Line& line = lines_.at(number);
    stage_.after(arrival(line.to_server),
                 [this, number, held = std::move(bytes)] { inject(number, held); });
}

void Lines::inject(uint64_t number, std::string_view bytes) {
    const auto found = lines_.find(number);
    if (found == lines_.end() || found->second.ended) return;
    Line& line = found->second;
    line.waiting += bytes;
    feed(line);
}

// What is left follows after the loop's next turn.
void Lines::feed(Line& line) {
    if (line.socket.get() < 0 || line.ended || line.waiting.empty()) return;
    const std::string_view next = std::string_view(line.waiting).substr(line.written, kFeedBytes);
    const ssize_t sent = ::send(line.socket.get(), next.data(), next.size(), MSG_NOSIGNAL);
    if (sent <= 0) return;
    line.written += static_cast<std::size_t>(sent);
    if (line.written == line.waiting.size()) line.waiting.erase(0, std::exchange(line.written, 0));
    if (Loops* loops = loops_of_(line.node)) loops->tell(line.loop);
}

void Lines::close(uint64_t number) {
    Line& line = lines_.at(number);
    line.end = nullptr;
    stage_.after(arrival(line.to_server), [this, number] { finish(number); });
}

void Lines::reset(uint64_t number) {
    Line& line = lines_.at(number);
    LineEnd* end = std::exchange(line.end, nullptr);
    line.ended = true;  // nothing more arrives there
    stage_.after(arrival(line.to_server), [this, number] { finish(number); });
    if (end != nullptr) end->on_lost(number, false);
}

// The server's end sees the end of the stream with its next turn.
void Lines::finish(uint64_t number) {
    const auto found = lines_.find(number);
    if (found == lines_.end()) return;
    const uint32_t node = found->second.node;
    const uint32_t loop = found->second.loop;
    std::array<char, 65'536> rest{};
    while (found->second.socket.get() >= 0 &&
           ::recv(found->second.socket.get(), rest.data(), rest.size(), 0) > 0) {
    }
    lines_.erase(found);
    if (Loops* loops = loops_of_(node)) loops->tell(loop);
}

void Lines::drain(uint32_t node, uint32_t loop) {
    for (auto& [number, line] : lines_) {
        if (line.node != node || line.loop != loop || line.socket.get() < 0) continue;
        drain_one(number, line);
        if (!line.ended && line.waiting.empty()) line.open_at = stage_.now();
        feed(line);
    }
}

void Lines::drain_one(uint64_t number, Line& line) {
    // Kept, because each turn of a loop comes here for each of its lines.
    thread_local std::array<char, 65'536> buffer{};
    for (;;) {
        const ssize_t got = ::recv(line.socket.get(), buffer.data(), buffer.size(), 0);
        if (got < 0) return;
        if (got == 0) return tell_lost(number, line, true);
        if (static_cast<std::size_t>(got) >= kMayBlockBytes) loops_of_(line.node)->tell(line.loop);
        if (line.end == nullptr) continue;
        stage_.after(
            arrival(line.to_client),
            [this, number, bytes = std::string(buffer.data(), static_cast<std::size_t>(got))] {
                const auto found = lines_.find(number);
                if (found == lines_.end() || found->second.end == nullptr) return;
                found->second.end->on_bytes(number, bytes);
            });
    }
}

void Lines::tell_lost(uint64_t number, Line& line, bool orderly) {
    line.socket = UniqueFd();
    if (std::exchange(line.ended, true)) return;
    stage_.after(arrival(line.to_client), [this, number, orderly] {
        const auto found = lines_.find(number);
        if (found == lines_.end()) return;
        if (LineEnd* end = found->second.end) end->on_lost(number, orderly);
        lines_.erase(found);
    });
}

void Lines::node_gone(uint32_t node) {
    for (auto& [number, line] : lines_) {
        if (line.node == node) tell_lost(number, line, false);
    }
}

}  // namespace quorate::sim::whole
