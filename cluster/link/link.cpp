#include "cluster/link/link.h"

#include <atomic>
#include <future>
#include <mutex>
#include <thread>
#include <utility>

#include <grpcpp/grpcpp.h>
#include <pthread.h>

#include "cluster/link/core.h"
#include "cluster/link/transport.h"
#include "cluster/link/wire/handshake.h"

namespace quorate::link {

bool Asker::may_be(std::string_view cluster, std::string_view name) const {
    return uris.empty() || certifies(uris, cluster, NodeId(), name);
}

AnswerDoor::AnswerDoor(LoopDoor door, std::function<void(Result<std::string>)> give)
    : door_(std::move(door)), give_(std::move(give)) {}
AnswerDoor::AnswerDoor(AnswerDoor&& other) noexcept
    : door_(std::move(other.door_)), give_(std::exchange(other.give_, nullptr)) {}
AnswerDoor& AnswerDoor::operator=(AnswerDoor&& other) noexcept {
    std::swap(door_, other.door_);
    std::swap(give_, other.give_);
    return *this;
}
AnswerDoor::~AnswerDoor() {
    answer(Error{ErrorCode::Unavailable, "the node dropped the request without a response"});
}

void AnswerDoor::answer(Result<std::string> result) {
    if (!give_) return;
    // Its place was reserved when the question was taken.
    door_.post_reserved([give = std::exchange(give_, nullptr),
                         result = std::move(result)]() mutable { give(std::move(result)); });
}

class LinkHost::Impl {
  public:
    Impl(LinkOptions given, LinkHandler& handler, Metrics& metrics, Logger& logger,
         std::unique_ptr<Transport> made, Transport::Listening listening)
        : options(std::move(given)),
          transport(std::move(made)),
          port(listening.port),
          loop(std::move(listening.queue), options.threads),
          core({options, handler, metrics.make_shard(), Log(logger, "link"), *transport, loop}) {
        loop.set_hooks({[this] { core.start(); }, [this] { core.on_wake(); },
                        [this](CompletionLoop::TimePoint now) { core.on_time(now); },
                        [this] { core.on_turn_end(); }});
    }

    void run() noexcept {
        pthread_setname_np(pthread_self(), "link");
        loop.run();
    }

    const LinkOptions options;
    const std::unique_ptr<Transport> transport;
    const uint16_t port;
    CompletionLoop loop;
    LinkCore core;
    std::atomic<uint64_t> asked{0};    // bytes
    std::mutex stop_mutex;             // one stop at a time
    std::vector<std::thread> threads;  // one stands by
};

LinkHost::LinkHost(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
LinkHost::~LinkHost() {
    stop();
}

Result<std::unique_ptr<LinkHost>> LinkHost::start(const LinkOptions& options, LinkHandler& handler,
                                                  Metrics& metrics, Logger& logger) {
    auto transport = Transport::create(options);
    if (!transport) return transport.error();
    auto listening = (*transport)->listen();
    if (!listening) return listening.error();
    auto impl = std::make_unique<Impl>(options, handler, metrics, logger,
                                       std::move(transport).value(), std::move(listening).value());
    while (impl->threads.size() <= options.threads)
        impl->threads.emplace_back([raw = impl.get()] { raw->run(); });
    return std::make_unique<LinkHost>(std::move(impl));
}

uint16_t LinkHost::port() const {
    return impl_->port;
}

void LinkHost::become(Self self) {
    impl_->loop.door().post_reserved(
        [core = &impl_->core, self = std::move(self)]() mutable { core->become(std::move(self)); });
}

void LinkHost::set_members(std::vector<Member> members) {
    impl_->loop.door().post_reserved([core = &impl_->core, members = std::move(members)]() mutable {
        core->set_members(std::move(members));
    });
}

void LinkHost::when_ended(std::function<void(const Fencing&)> told) {
    impl_->loop.door().post_reserved([core = &impl_->core, told = std::move(told)]() mutable {
        core->when_ended(std::move(told));
    });
}

void LinkHost::count_refusal(LinkRefusal reason) {
    (void)impl_->loop.door().post([core = &impl_->core, reason] { core->refused(reason); });
}

bool LinkHost::met_other_version() const {
    return impl_->core.met_other_version();
}

Offer LinkHost::offer(const Target& target, ByteView first, ByteView second) {
    return impl_->core.gather(target, first, second, LinkCore::Leaves::Now);
}

Offer LinkHost::gather(const Target& target, ByteView first, ByteView second) {
    return impl_->core.gather(target, first, second, LinkCore::Leaves::WithFlush);
}

Offer LinkHost::defer(const Target& target, ByteView item) {
    return impl_->core.gather(target, item, {}, LinkCore::Leaves::Later);
}

Offer LinkHost::offer_large(const Target& target, LargeItem& item) {
    return impl_->core.offer_large(target, item);
}

void LinkHost::flush() {
    impl_->core.flush();
}

Status LinkHost::ask(Question question, std::string bytes,
                     std::function<void(Result<std::string>)> reply) {
    const uint64_t cost = bytes.size() + (16U << 10U);
    if (impl_->asked.fetch_add(cost) >= impl_->options.question_bytes_max) {
        impl_->asked.fetch_sub(cost);
        return Error{ErrorCode::LimitExceeded, "too many requests to other nodes are pending"};
    }
    auto counted = [impl = impl_.get(), cost,
                    reply = std::move(reply)](Result<std::string> result) {
        impl->asked.fetch_sub(cost);
        reply(std::move(result));
    };
    const bool posted =
        impl_->loop.door().post([core = &impl_->core, question = std::move(question),
                                 bytes = std::move(bytes), counted = std::move(counted)]() mutable {
            core->ask(std::move(question), std::move(bytes), std::move(counted));
        });
    if (posted) return {};
    impl_->asked.fetch_sub(cost);
    return Error{ErrorCode::Unavailable, "the cluster links have stopped"};
}

Status LinkHost::resolve(std::vector<std::string> addresses,
                         std::function<void(std::vector<std::string>)> reply) {
    const bool posted =
        impl_->loop.door().post([core = &impl_->core, addresses = std::move(addresses),
                                 reply = std::move(reply)]() mutable {
            core->resolve(std::move(addresses), std::move(reply));
        });
    if (posted) return {};
    return Error{ErrorCode::Unavailable, "the cluster links have stopped"};
}

std::vector<LinkState> LinkHost::states() {
    std::promise<std::vector<LinkState>> promise;
    std::future<std::vector<LinkState>> future = promise.get_future();
    const bool posted = impl_->loop.door().post(
        [core = &impl_->core, &promise] { promise.set_value(core->states()); });
    return posted ? future.get() : std::vector<LinkState>();
}

std::optional<LinkContact> LinkHost::contact(NodeId node, Incarnation incarnation) const {
    return impl_->core.contact(node, incarnation);
}

void LinkHost::stop() {
    const std::lock_guard lock(impl_->stop_mutex);
    if (!impl_->threads.front().joinable()) return;
    impl_->core.stop_timer();
    // No call may be requested while the server shuts down: gRPC need never complete it.
    std::promise<void> stopping;
    const std::future<void> stopped = stopping.get_future();
    impl_->loop.door().post_reserved([core = &impl_->core, &stopping] {
        core->stop();
        stopping.set_value();
    });
    stopped.wait();
    impl_->transport->close();
    impl_->loop.door().post_reserved([core = &impl_->core] { core->server_closed(); });
    for (std::thread& thread : impl_->threads)
        thread.join();
}

}  // namespace quorate::link
