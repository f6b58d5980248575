#include "cluster/node/seed_watch.h"

#include <algorithm>
#include <future>
#include <memory>

#include "cluster/node/bootstrap_driver.h"

namespace quorate::cluster {
namespace {

constexpr std::chrono::seconds kSeedDeadline{1};
constexpr std::chrono::seconds kSeedPeriod{2};
// A rival that has not yielded after this many polls is assumed not to know of this node.
constexpr int kRivalLooksMax = 15;

// Calls `start(key, reply)` for all keys at once. Returns the replies that came within `limit`.
template <typename Value, typename Keys, typename Start>
std::map<std::string, Value> collect_replies(const Keys& keys, std::chrono::seconds limit,
                                             const Start& start) {
    std::map<std::string, std::future<Value>> pending;
    // style-exempt(shared_ptr): a reply may come after the wait has ended.
    std::vector<std::shared_ptr<std::promise<Value>>> promises;
    for (const std::string& key : keys) {
        // style-exempt(shared_ptr): as above.
        const auto promise = promises.emplace_back(std::make_shared<std::promise<Value>>());
        pending[key] = promise->get_future();
        if (!start(key, [promise](Value value) { promise->set_value(std::move(value)); }).ok())
            pending.erase(key);
    }
    const auto until = std::chrono::steady_clock::now() + limit;
    std::map<std::string, Value> replies;
    for (auto& [key, reply] : pending) {
        if (reply.wait_until(until) == std::future_status::ready) replies.emplace(key, reply.get());
    }
    return replies;
}

}  // namespace

SeedWatch::Addresses SeedWatch::resolve(bool patient) const {
    const std::chrono::seconds limit = patient ? std::chrono::seconds(60) : kSeedDeadline;
    return collect_replies<std::vector<std::string>>(
        options_.seeds, limit, [this](const std::string& seed, const auto& reply) {
            return links_.resolve({seed}, reply);
        });
}

// A name may also have an address of the IP version on which this node does not listen.
bool SeedWatch::all_name_self(const Addresses& seeds, const std::set<std::string>& own) const {
    return std::ranges::all_of(options_.seeds, [&](const std::string& seed) {
        if (seed == options_.address) return true;
        const auto found = seeds.find(seed);
        if (found == seeds.end()) return false;
        const std::vector<std::string>& all = found->second;
        const auto self = std::ranges::find_first_of(all, own);
        return self != all.end() && std::ranges::all_of(all, [&](const std::string& address) {
                   return own.contains(address) ||
                          address.starts_with('[') != self->starts_with('[');
               });
    });
}

SeedWatch::Answers SeedWatch::ask(const std::set<std::string>& addresses, link::QuestionKind kind,
                                  const std::string& bytes) const {
    return collect_replies<Result<std::string>>(
        addresses, kSeedDeadline, [&](const std::string& address, const auto& reply) {
            return links_.ask(
                {.address = address, .kind = kind, .deadline = kSeedDeadline, .anonymous = true},
                bytes, reply);
        });
}

std::optional<SeedWatch::Rival> SeedWatch::look(bool patient) {
    const Addresses seeds = resolve(patient);
    std::set<std::string> addresses;
    for (const auto& [seed, each] : seeds)
        addresses.insert(each.begin(), each.end());
    addresses.erase(options_.address);
    std::set<std::string> own_addresses{options_.address};
    std::set<std::string> foreign;
    std::map<std::string, uint64_t> clusters;
    for (const auto& [address, answer] :
         ask(addresses, kBootstrapQuestion, encode(BootstrapRequest{}))) {
        const Result<Standing> seed = answer.ok() ? decode_standing(*answer) : answer.error();
        if (seed.ok() && seed->self.id == self_.candidate) own_addresses.insert(address);
        if (!seed.ok() || seed->cluster_id == 0 || seed->cluster_id == options_.abandoned ||
            seed->self.id == self_.candidate)
            continue;
        // not a sole member after all
        if (seed->cluster_id == self_.cluster_id) return std::nullopt;
        foreign.insert(address);
        clusters[address] = seed->cluster_id;
    }
    if (all_name_self(seeds, own_addresses)) only_self_.store(true);
    const Answers answers = ask(foreign, kPrecedenceQuestion, {});
    Precedence own = own_();
    own.cluster_id = self_.cluster_id;
    if (own.stake == Stake::Settled) return std::nullopt;
    std::optional<Rival> best;
    for (const auto& [address, answer] : answers) {
        if (!answer.ok()) continue;
        const std::optional<Precedence> other = Precedence::decode(*answer, clusters[address]);
        if (!other || (best && other->below(best->precedence))) continue;
        const bool outranks = own.below(*other);
        // A lower cluster that is still starting ought to yield, and is no rival until it serves.
        if (!outranks && !other->serving) continue;
        best = {address, *other, describe_foreign_seed(own.cluster_id, address, other->cluster_id),
                outranks};
    }
    return best;
}

void SeedWatch::start(std::function<void(const Rival&)> found) {
    auto round = [this, found = std::move(found), seen = 0]() mutable -> PeriodicThread::Next {
        if (own_().stake == Stake::Settled) return std::nullopt;
        const std::optional<Rival> rival = look(true);
        seen = rival ? seen + 1 : 0;
        if (!rival || (!rival->outranks && seen < kRivalLooksMax)) return kSeedPeriod;
        found(*rival);
        return std::nullopt;
    };
    thread_.start(kSeedPeriod, std::move(round));
}

}  // namespace quorate::cluster
