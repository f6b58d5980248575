#include "cluster/link/system/resolver.h"

#include <algorithm>
#include <condition_variable>
#include <list>
#include <mutex>
#include <thread>
#include <utility>

#include <arpa/inet.h>
#include <pthread.h>
#include <sys/socket.h>

#include "cluster/link/transport.h"
#include "proto/base/addresses.h"

namespace quorate::link {

namespace {

constexpr std::size_t kQuestionsMax = 1024;
constexpr std::size_t kAddressesMax = 64;
constexpr std::size_t kLookupThreadsMax = 16;

void add(std::vector<std::string>& out, std::string address) {
    const bool there = std::ranges::find(out, address) != out.end();
    if (!there && out.size() < kAddressesMax) out.push_back(std::move(address));
}

void look_up(const std::string& address, std::vector<std::string>& out) {
    const HostAndPort split = split_address(address);
    if (split.host.empty()) return;
    if (is_numeric(split.host)) {
        add(out, address);
        return;
    }
    const std::string port = std::to_string(split.port);
    const Result<AddressList> found = resolve_host(split.host, port);
    if (!found.ok()) return;
    for (const addrinfo* each = found->get(); each != nullptr; each = each->ai_next) {
        const bool six = each->ai_family == AF_INET6;
        std::string numeric = six ? "[" : "";
        numeric.append(numeric_host(*each->ai_addr)).append(six ? "]:" : ":").append(port);
        add(out, std::move(numeric));
    }
}

bool all_numeric(const std::vector<std::string>& addresses) {
    return std::ranges::all_of(addresses, [](const std::string& each) {
        const HostAndPort split = split_address(each);
        return split.host.empty() || is_numeric(split.host);
    });
}

std::vector<std::string> only_numeric(const std::vector<std::string>& addresses) {
    std::vector<std::string> out;
    for (const std::string& each : addresses) {
        if (is_numeric(split_address(each).host)) add(out, each);
    }
    return out;
}

}  // namespace

struct Resolver::Impl {
    explicit Impl(LoopDoor to) : door(std::move(to)) {}

    struct Lookup {
        std::vector<std::string> addresses;
        Reply reply;
    };

    void give(Lookup lookup, std::vector<std::string> found) {
        door.post_reserved([reply = std::move(lookup.reply), found = std::move(found)]() mutable {
            reply(std::move(found));
        });
    }
    void run() {
        std::unique_lock lock(mutex);
        for (;;) {
            changed.wait(lock, [this] { return stopping || !waiting.empty(); });
            if (stopping) return;
            const auto lookup = waiting.begin();
            under_way.splice(under_way.end(), waiting, lookup);
            const std::vector<std::string> addresses = lookup->addresses;
            lock.unlock();
            std::vector<std::string> found;
            for (const std::string& each : addresses)
                look_up(each, found);
            lock.lock();
            if (!stopping) give(std::move(*lookup), std::move(found));
            under_way.erase(lookup);
        }
    }

    const LoopDoor door;
    std::mutex mutex{};  // guards the rest
    std::condition_variable changed{};
    std::list<Lookup> waiting{};
    std::list<Lookup> under_way{};  // each is erased by its thread, also after stop() has answered
    bool stopping = false;
};

// style-exempt(shared_ptr): see the header.
Resolver::Resolver(LoopDoor door) : impl_(std::make_shared<Impl>(std::move(door))) {}

Resolver::~Resolver() {
    stop();
    std::unique_lock lock(impl_->mutex);
    const bool busy = !impl_->under_way.empty();
    lock.unlock();
    for (std::thread& thread : threads_) {
        if (busy) {
            thread.detach();
        } else {
            thread.join();
        }
    }
}

void Resolver::stop() {
    const std::lock_guard lock(impl_->mutex);
    if (std::exchange(impl_->stopping, true)) return;
    for (auto* lookups : {&impl_->under_way, &impl_->waiting}) {
        for (Impl::Lookup& lookup : *lookups) {
            std::vector<std::string> found = only_numeric(lookup.addresses);
            impl_->give(std::move(lookup), std::move(found));
        }
    }
    impl_->changed.notify_all();
}

void Resolver::ask(std::vector<std::string> addresses, Reply reply) {
    Impl::Lookup lookup{std::move(addresses), std::move(reply)};
    const std::unique_lock lock(impl_->mutex);
    if (impl_->stopping || all_numeric(lookup.addresses) ||
        impl_->waiting.size() >= kQuestionsMax) {
        std::vector<std::string> found = only_numeric(lookup.addresses);
        impl_->give(std::move(lookup), std::move(found));
        return;
    }
    impl_->waiting.push_back(std::move(lookup));
    const std::size_t open = impl_->waiting.size() + impl_->under_way.size();
    if (threads_.size() < std::min(open, kLookupThreadsMax))
        threads_.emplace_back([impl = impl_] {
            ::pthread_setname_np(::pthread_self(), "link-resolver");
            impl->run();
        });
    impl_->changed.notify_one();
}

}  // namespace quorate::link
