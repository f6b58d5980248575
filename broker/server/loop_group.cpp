#include "broker/server/loop_group.h"

#include <utility>

#include <fmt/format.h>

#include "broker/edge/mqttsn/gateway.h"
#include "broker/edge/publish/gateway.h"
#include "broker/edge/quic/server.h"
#include "broker/edge/udp/udp_listener.h"

namespace quorate::broker {
namespace {

// For a loop to do what it was posted: longer than any turn, shorter than loops may stand still.
constexpr std::chrono::seconds kRulesLimit{5};
constexpr std::chrono::milliseconds kRulesPoll{5};

void count_down_after_review(FrontEnd& loop,
                             const std::shared_ptr<std::atomic<std::size_t>>& left) {
    if (loop.authenticator().reviewing()) {
        loop.post([&loop, left] { count_down_after_review(loop, left); });
    } else {
        left->fetch_sub(1);
    }
}

Result<std::vector<std::unique_ptr<UdpHandler>>> make_udp_handlers(std::span<UdpHost* const> hosts,
                                                                   const ListenerConfig& config) {
    if (!config.url.mqttsn()) return quic::make_servers(hosts, config.quic);
    std::vector<std::unique_ptr<UdpHandler>> handlers;
    handlers.reserve(hosts.size());
    for (UdpHost* host : hosts)
        handlers.push_back(mqttsn::make_gateway(*host, config.mqttsn));
    return handlers;
}

}  // namespace

void LoopGroup::open(cluster::Cluster& cluster, const FrontEndOptions& options,
                     const AclStore& acl) {
    const uint16_t loops = node_.plan.loops;
    for (uint16_t i = 0; i < loops; ++i) {
        EventLoopOptions loop_options = event_loop_options(node_.config, node_.plan);
        loop_options.linger.first_loop = i == 0;
        loop_options.linger.cadence = &cluster.cadence();
        loops_.push_back(std::make_unique<Loop>(LoopId(i), node_.clock, loop_options));
    }
    for (auto& made : loops_) {
        EventLoop& loop = made->loop;
        made->front_end =
            std::make_unique<FrontEnd>(loop, options, node_.status, node_.metrics.make_shard(),
                                       node_.log.as("mqtt"), system_seed());
        made->front_end->set_port(cluster.make_port(
            loop.id(), *made->front_end, [this, &loop](std::optional<LoopId> sender) {
                if (sender) {
                    loop.mail(loops_[sender->value()]->loop);
                } else {
                    loop.mail();
                }
            }));
        made->front_end->set_rules(acl.rules(), acl.version());
        loop.set_hooks(made->front_end.get());
        if (made != loops_.front()) loop.set_host(loops_.front()->loop);
        spread_.add(*made->front_end);
        front_ends_.push_back(made->front_end.get());
    }
}

Status LoopGroup::listen(ListenerGroup& group, bool spread) {
    for (std::size_t i = 0; i < loops_.size(); ++i) {
        ConnectionHandler* handler = front_ends_[i];
        if (group.options().publish_api) {
            auto gateway = publish::make_gateway(loops_[i]->loop, *front_ends_[i], group);
            if (!gateway.ok()) return gateway.error();
            handler = loops_[i]->gateways.emplace_back(std::move(gateway).value()).get();
        }
        auto made = std::make_unique<Listener>(loops_[i]->loop, group, i, *handler,
                                               spread ? &spread_ : nullptr);
        made->on_limit(std::bind_front(&FrontEnd::log_limit, front_ends_[i]));
        if (Status status = made->start(); !status.ok()) return status;
        front_ends_[i]->add_listener(std::move(made));
    }
    return {};
}

Status LoopGroup::listen_udp(ListenerGroup& group, const ListenerConfig& config) {
    std::vector<std::unique_ptr<UdpListener>> listeners;
    std::vector<UdpHost*> hosts;
    for (auto& made : loops_) {
        listeners.push_back(std::make_unique<UdpListener>(made->loop, *made->front_end, group,
                                                          received_datagram_max(config)));
        hosts.push_back(listeners.back().get());
    }
    UdpListener::join(listeners);
    auto handlers = make_udp_handlers(hosts, config);
    if (!handlers.ok())
        return Error{handlers.error().code, group.text() + ": " + handlers.error().message};
    for (std::size_t i = 0; i < loops_.size(); ++i) {
        if (Status status = listeners[i]->start(std::move((*handlers)[i])); !status.ok())
            return status;
        front_ends_[i]->add_endpoint(std::move(listeners[i]));
    }
    return {};
}

void LoopGroup::start() {
    for (auto& made : loops_) {
        made->thread = std::thread(
            [&loop = made->loop, &front_end = *made->front_end, number = made->loop.id().value()] {
                const std::string name = fmt::format("loop-{}", number);
                ::pthread_setname_np(::pthread_self(), name.c_str());
                loop.run();
                front_end.close_endpoints();
            });
    }
    // It finds the threads by their names, so it comes after them.
    const LingerOptions& linger = loops_.front()->loop.options().linger;
    if (!node_.config.cluster.linger && linger.period_max.count() > 0)
        shortage_.emplace(node_.metrics, *linger.cadence, node_.log);
}

void LoopGroup::stop() {
    shortage_.reset();
    for (auto& made : loops_) {
        if (!made->thread.joinable()) {
            made->front_end->close_endpoints();  // the start has failed
            continue;
        }
        made->loop.stop();
        made->thread.join();
    }
}

void LoopGroup::close() {
    front_ends_.clear();
    loops_.clear();
}

bool LoopGroup::loops_are_through() const {
    const auto left = std::make_shared<std::atomic<std::size_t>>(loops_.size());
    post([left](FrontEnd& loop) { count_down_after_review(loop, left); });
    const auto deadline = node_.clock.now() + kRulesLimit;
    while (left->load() > 0) {
        if (node_.clock.now() >= deadline) return false;
        std::this_thread::sleep_for(kRulesPoll);
    }
    return true;
}

// A node loses its lease if it takes a second for a change, so a shard without a leader must not
// hold it up.
void LoopGroup::await_grants() const {
    constexpr std::chrono::milliseconds kGrantsLimit{400};
    const auto deadline = node_.clock.now() + kGrantsLimit;
    const auto waits = std::make_shared<std::atomic<bool>>(true);
    while (waits->exchange(false) && node_.clock.now() < deadline) {
        post([waits](FrontEnd& loop) {
            if (loop.access().reviewing() || loop.subscriptions().awaits_grants())
                waits->store(true);
        });
        if (!loops_are_through()) return;
        if (waits->load()) std::this_thread::sleep_for(kRulesPoll);
    }
}

std::size_t LoopGroup::clients() const {
    std::size_t left = 0;
    for (const auto& made : loops_)
        left += made->front_end->clients();
    return left;
}

std::optional<std::chrono::nanoseconds> LoopGroup::overdue_turn() const {
    const auto now = node_.clock.now();
    for (const auto& made : loops_) {
        const auto turn = made->loop.last_turn();
        if (now - turn >= node_.loop_stall.load()) return turn;
    }
    return std::nullopt;
}

}  // namespace quorate::broker
