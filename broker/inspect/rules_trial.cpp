#include "broker/inspect/rules_trial.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <utility>

#include <quorate/v1/inspect.pb.h>

#include "broker/admin/rules_impact.h"
#include "broker/inspect/client_reader.h"
#include "broker/inspect/loop_visit.h"
#include "broker/security/access_file.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

constexpr std::chrono::milliseconds kTrialWithin{1000};
constexpr int kTrialSubscriptionsATurn = 128;
constexpr int kTrialDurableMax = 5000;

// Moves from loop to loop, so that a caller who gives up waiting leaves nothing behind.
class RulesTrial {
  public:
    // style-exempt(shared_ptr): see OwnFacts.
    RulesTrial(std::shared_ptr<const AccessRules> rules, const v1::RulesTrialQuestion& question)
        : rules_(std::move(rules)) {
        for (const v1::Client& session : question.sessions())
            sessions_.emplace(session.client_id(), session);
        part_.mutable_counts()->set_counted_all(true);
    }

    // True: the loop has more clients.
    bool turn(FrontEnd& loop) {
        const std::vector<std::string> no_listeners;
        int looked = 0;
        slot_ = ClientReader(loop, no_listeners)
                    .principals(slot_, [&](const Client& who, const v1::Client& client) {
                        looked += visit(loop.access(), who, client);
                        return looked < kTrialSubscriptionsATurn;
                    });
        return slot_ != 0;
    }
    [[nodiscard]] v1::RulesTrialPart& part() { return part_; }

  private:
    // How many subscriptions were judged.
    int visit(AccessDesk& access, const Client& who, const v1::Client& client) {
        if (!client.durable()) return sessions_.empty() ? judge(access, who, client) : 0;
        if (const auto found = sessions_.find(who.client_id()); found != sessions_.end())
            return judge(access, who, found->second);
        if (!sessions_.empty()) return 0;
        if (part_.durable_clients_size() < kTrialDurableMax) {
            part_.add_durable_clients(std::string(who.client_id()));
        } else {
            part_.mutable_counts()->set_counted_all(false);
        }
        return 0;
    }
    int judge(AccessDesk& access, const Client& who, const v1::Client& client) {
        v1::AclReply& counts = *part_.mutable_counts();
        uint64_t denied = 0;
        for (const v1::ClientSubscription& each : client.subscribed()) {
            const auto filter = mqtt::parse_filter(each.filter());
            if (!filter) continue;
            SubscribeEntry entry;
            entry.filter = filter->filter;
            entry.share_name = filter->share_name;
            entry.qos = static_cast<mqtt::QoS>(std::min(each.qos(), 2U));
            if (access.judge(who, entry, rules_.get()).allowed) continue;
            ++denied;
            // Names may come from a certificate, which need not hold UTF-8.
            list_ended_subscription(readable(std::string(who.client_id())),
                                    readable(std::string(who.principal().username)), each.filter(),
                                    counts);
        }
        counts.set_subscriptions_ended(counts.subscriptions_ended() + denied);
        if (denied > 0) counts.set_clients_affected(counts.clients_affected() + 1);
        return client.subscribed_size();
    }

    // style-exempt(shared_ptr): see OwnFacts.
    std::shared_ptr<const AccessRules> rules_;
    std::map<std::string, v1::Client, std::less<>> sessions_;
    v1::RulesTrialPart part_;
    uint32_t slot_ = 0;
};

}  // namespace

Result<std::string> try_rules(const std::vector<FrontEnd*>& loops, const OwnFacts& facts,
                              const v1::RulesTrialQuestion& question) {
    RulesChanges changes(question.more().begin(), question.more().end());
    changes[question.name()] = question.text();
    const auto rules = facts.rules_with(changes);
    if (!rules.ok()) return rules.error();
    auto trial = std::make_unique<RulesTrial>(*rules, question);
    trial->part().mutable_counts()->set_opens_all_topics(leaves_open(rules->get()));
    const auto deadline = std::chrono::steady_clock::now() + kTrialWithin;
    for (std::size_t at = 0; at < loops.size();) {
        if (std::chrono::steady_clock::now() >= deadline) {
            trial->part().mutable_counts()->set_counted_all(false);
            break;
        }
        FrontEnd& loop = *loops[at];
        auto back = on_loop(loop, kTrialWithin, [&loop, moved = std::move(trial)]() mutable {
            const bool more = moved->turn(loop);
            return std::pair(std::move(moved), more);
        });
        if (!back) return loop_is_busy();
        trial = std::move(back->first);
        if (!back->second) ++at;
    }
    return trial->part().SerializeAsString();
}

}  // namespace quorate::broker
