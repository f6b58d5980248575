#include "broker/admin/tree/tree_query.h"

#include <algorithm>
#include <thread>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "broker/admin/admin_answers.h"
#include "broker/admin/shard_walk.h"
#include "broker/admin/tree/search.h"
#include "broker/inspect/requests.h"

namespace quorate::broker {
namespace {

constexpr std::chrono::milliseconds kAskAgainAfter{50};
constexpr std::size_t kQuestionBytesMax = 256U << 10U;

}  // namespace

TreeQuery::TreeQuery(const AdminTarget& target, std::chrono::milliseconds patience)
    : target_(target),
      nodes_(target.nodes),
      deadline_(std::chrono::steady_clock::now() + patience) {}

uint32_t TreeQuery::shard_of_name(const std::string& topic) const {
    return cluster::shard_of_topic(topic, target_.layout).value();
}

std::set<uint32_t> TreeQuery::all_shards() const {
    std::set<uint32_t> all;
    for (uint32_t shard = 0; shard < target_.layout.shards; ++shard)
        all.insert(shard);
    return all;
}

std::map<uint32_t, NodeId> TreeQuery::leaders_of(const std::set<uint32_t>& shards) const {
    std::map<uint32_t, NodeId> out;
    const auto summary = target_.membership.summary();
    if (!summary.ok()) return out;
    for (const uint32_t shard : shards) {
        const cluster::GroupSummary* found = group_of_shard(*summary, ShardId(shard));
        if (found != nullptr && found->leader != NodeId()) out[shard] = found->leader;
    }
    return out;
}

template <typename Request>
void TreeQuery::ask(std::set<uint32_t> shards, const auto& make, const auto& take) {
    std::erase_if(shards, [this](uint32_t shard) { return missing_.contains(shard); });
    while (!shards.empty()) {
        std::map<uint32_t, NodeId> leaders = leaders_of(shards);
        std::set<NodeId> asked;
        for (const auto& [shard, node] : leaders)
            asked.insert(node);
        auto answers = nodes_.ask<Request>(std::vector(asked.begin(), asked.end()), make(shards));
        for (auto& [node, part] : answers.parts) {
            for (const uint32_t shard : part.shards())
                shards.erase(shard);
            take(part);
        }
        if (std::chrono::steady_clock::now() >= deadline_) {
            for (const uint32_t shard : shards) {
                const NodeId leader = leaders[shard];
                missing_[shard] = answers.missing.contains(leader)
                                      ? fmt::format("node {}: {}", leader.value(),
                                                    answers.missing[leader].message)
                                      : kNoConfirmedLeader;
            }
            return;
        }
        if (!shards.empty()) std::this_thread::sleep_for(kAskAgainAfter);
    }
}

LevelPage TreeQuery::level(const std::string& prefix, const std::optional<std::string>& after,
                           uint32_t limit) {
    const auto make = [&](const std::set<uint32_t>& shards) {
        v1::TopicLevelQuestion asked;
        asked.mutable_shards()->Add(shards.begin(), shards.end());
        asked.set_prefix(prefix);
        asked.set_resumes(after.has_value());
        asked.set_after(after.value_or(""));
        asked.set_limit(limit);
        return asked;
    };
    LevelPage page(limit);
    ask<requests::ListTopicLevel>(all_shards(), make, [&page](const v1::TreePart& part) {
        for (const v1::TreePart::Level& each : part.levels())
            page.add(each.name(),
                     {each.has_children(), each.retained_bytes(), each.certificate_bytes()});
        if (part.more() && !part.levels().empty()) page.end_at(part.levels().rbegin()->name());
    });
    return page;
}

std::optional<std::string> TreeQuery::search(const v1::TopicSearchRequest& request,
                                             v1::TopicSearchReply& reply) {
    const auto make = [&request](const std::set<uint32_t>& shards) {
        v1::TopicSearchQuestion question;
        *question.mutable_request() = request;
        question.mutable_shards()->Add(shards.begin(), shards.end());
        return question;
    };
    TopicSearchPage page(request.limit());
    std::map<std::string, v1::Retained> found;
    ask<requests::SearchTopics>(all_shards(), make, [&](const v1::TopicSearchPart& part) {
        for (const v1::Retained& each : part.retained()) {
            page.add(each.topic(), {});
            found[each.topic()] = each;
        }
        if (part.more()) page.end_at(part.next());
    });
    for (const auto& [topic, entry] : page.entries())
        *reply.add_retained() = std::move(found[topic]);
    return page.end();
}

// An answer has room for some whole payloads only, so the others are asked for again.
void TreeQuery::read(std::set<std::string> topics, bool payloads, const Take& take) {
    while (!topics.empty()) {
        std::map<std::string, uint32_t> batch;  // with their shards
        std::set<uint32_t> all;
        for (std::size_t bytes = 0; !topics.empty() && bytes < kQuestionBytesMax;) {
            std::string topic = std::move(topics.extract(topics.begin()).value());
            bytes += topic.size() + 256;  // which also bounds the previews in an answer
            const uint32_t shard = shard_of_name(topic);
            all.insert(shard);
            batch.emplace(std::move(topic), shard);
        }
        const auto make = [&](const std::set<uint32_t>& shards) {
            v1::RetainedValuesQuestion question;
            question.set_payloads(payloads);
            for (const auto& [topic, shard] : batch) {
                if (!shards.contains(shard)) continue;
                auto& added = *question.add_topics();
                added.set_shard(shard);
                added.set_name(topic);
                added.set_whole(sparkplug_topic(topic).has_value());
            }
            return question;
        };
        ask<requests::ReadRetainedValues>(std::move(all), make, [&](v1::TreePart& part) {
            for (v1::TopicMessage& message : *part.mutable_messages())
                take(message);
            topics.insert(part.unread().begin(), part.unread().end());
        });
    }
}

void TreeQuery::load_births(const std::set<std::string>& topics, Births& births) {
    std::set<std::string> absent;
    for (const std::string& topic : topics)
        absent.insert(certificate_topic(topic));
    const auto birth_of = [](const std::string& certificate) {
        return certificate.substr(sparkplug::kCertificatePrefix.size());
    };
    read(absent, true, [&](const v1::TopicMessage& message) {
        if (absent.erase(message.topic()) > 0) births.put(birth_of(message.topic()), &message);
    });
    for (const std::string& certificate : absent) {
        if (!missing_.contains(shard_of_name(certificate)))
            births.put(birth_of(certificate), nullptr);
    }
}

void TreeQuery::add_missing(MissingParts& out) const {
    for (const auto& [shard, why] : missing_)
        ListPart{ShardId(shard)}.name_missing(why, out);
}

}  // namespace quorate::broker
