#include "broker/connector/bridge/runner.h"

#include <algorithm>
#include <array>
#include <utility>

#include <poll.h>

#include "broker/connector/bridge/dialer.h"
#include "proto/base/environment.h"

namespace quorate::broker::connector::bridge {
namespace {

constexpr Time kGatherFor{1};

Time steady_now() {
    return std::chrono::duration_cast<Time>(SystemClock().now());
}

}  // namespace

Runner::Runner(const BridgeSettings& settings, const Options& options, const RunContext& context)
    : settings_(settings),
      context_(context),
      protocol_(options, context.session, context.reporter),
      buffer_(Stream::kReadBytes) {}

void Runner::run() {
    while (!context_.interrupt.requested()) {
        const Time now = steady_now();
        const Protocol::Step step = protocol_.next(now);
        context_.session.flush();
        if (step.kind == Protocol::Step::Kind::Dial) {
            open();
        } else if (step.kind == Protocol::Step::Kind::Close) {
            stream_->write(protocol_.output()).ignore_because("it is closed either way");
            close({});
        } else {
            // A full batch that has left makes room for the next one at once.
            const bool full = protocol_.output().size() >= Stream::kReadBytes;
            const bool wrote = stream_ != nullptr && write();
            const bool again = wrote && (full || stream_ == nullptr);
            wait(again ? Time(0) : std::clamp(step.until - now, Time(0), Time(60'000)));
        }
    }
    if (stream_ == nullptr) return;
    protocol_.stop();
    stream_->write(protocol_.output()).ignore_because("it is closed either way");
}

void Runner::open() {
    const Endpoint& endpoint =
        settings_.endpoints[protocol_.failed_attempts() % settings_.endpoints.size()];
    const Result<Login> login = read_login(settings_, endpoint, context_.secrets);
    if (!login) return close(login.error().message);
    auto stream = dial(settings_, endpoint, context_.secrets, context_.interrupt);
    if (context_.interrupt.requested()) return;
    if (!stream) return close(stream.error().message);
    stream_ = std::move(*stream);
    protocol_.on_open(steady_now(), *login);
}

void Runner::close(std::string_view cause) {
    stream_.reset();
    protocol_.on_closed(steady_now(), cause);
}

bool Runner::write() {
    bool wrote = false;
    do {
        const Result<std::size_t> size = stream_->write(protocol_.output());
        if (!size) {
            read();  // acknowledgements and the remote's reason may still be there
            if (stream_ != nullptr) close(size.error().message);
            return true;
        }
        if (*size == 0) break;
        protocol_.on_written(steady_now(), *size);
        wrote = true;
    } while (!protocol_.output().empty());
    return wrote;
}

void Runner::read() {
    constexpr int kReadsPerTurn = 16;
    constexpr std::size_t kTlsRecordBytes = std::size_t{16} << 10U;
    for (int turn = 0; turn < kReadsPerTurn && protocol_.wants_input(); ++turn) {
        const Result<std::size_t> size = stream_->read(buffer_);
        if (!size) return close(size.error().message);
        if (*size != 0) protocol_.on_input(steady_now(), {buffer_.data(), *size});
        if (*size < kTlsRecordBytes && !stream_->has_buffered()) return;
    }
}

// A remote that writes each acknowledgement by itself would otherwise wake this thread for each,
// and get the next messages in as many writes.
void Runner::let_answers_gather() {
    std::array<pollfd, 2> watched{{{context_.interrupt.fd(), POLLIN, 0},
                                   {stream_->wants_write() ? stream_->fd() : -1, POLLOUT, 0}}};
    ::poll(watched.data(), watched.size(), static_cast<int>(kGatherFor.count()));
}

void Runner::wait(Time limit) {
    if (limit >= kGatherFor && protocol_.remote_is_busy() && !stream_->has_buffered()) {
        let_answers_gather();
        limit -= kGatherFor;
    }
    std::array<pollfd, 3> watched{
        {{context_.interrupt.fd(), POLLIN, 0}, {context_.session.fd(), POLLIN, 0}, {-1, 0, 0}}};
    const bool reads = stream_ != nullptr && protocol_.wants_input();
    const bool writes = stream_ != nullptr && stream_->wants_write();
    const bool buffered = reads && stream_->has_buffered();
    if (reads || writes) {
        const int events = (reads ? POLLIN : 0) | (writes ? POLLOUT : 0);
        watched[2] = {stream_->fd(), static_cast<short>(events), 0};
    }
    ::poll(watched.data(), watched.size(), buffered ? 0 : static_cast<int>(limit.count()));
    if (watched[1].revents != 0) {
        context_.session.take(events_);
        const Time now = steady_now();
        for (SessionEvent& event : events_)
            protocol_.on_event(now, std::move(event));
        events_.clear();
    }
    if (buffered || (reads && watched[2].revents != 0)) read();
}

}  // namespace quorate::broker::connector::bridge
