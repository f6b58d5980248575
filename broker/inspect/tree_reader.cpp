// This node's part of the topic tree: one level of the retained topics of the shards that it leads,
// and some of their messages.
//
// Thread: the inspector's; shards are read on their workers. Errors: none; the answer lists the
// shards that a quorum has confirmed and that could be read.
// Bounded: as LevelPage; 3 MiB of payloads.
#include <map>
#include <set>
#include <vector>

#include "broker/admin/tree/level.h"
#include "broker/admin/tree/values.h"
#include "broker/inspect/inspected.h"
#include "broker/inspect/message_fields.h"
#include "broker/tracing/topic_tail.h"
#include "cluster/runtime/node_look.h"

namespace quorate::broker {
namespace {

// A shard that takes longer is asked again.
constexpr std::chrono::milliseconds kTreeConfirmedWithin{500};
// Long names must not hold a worker up: the page ends early instead.
constexpr std::size_t kWalkWorkMax = 4U << 20U;
constexpr std::size_t kWholePayloadBytes = 3U << 20U;  // links take 4 MiB at once

using ReadShard = std::function<Status(const cluster::ShardRunner&)>;

void read_shards(const cluster::Cluster& cluster, const std::set<uint32_t>& shards,
                 const ReadShard& read, v1::TreePart& out) {
    std::map<uint32_t, cluster::ShardLook> looks;
    for (const uint32_t shard : shards) {
        if (shard >= cluster.layout().shards) break;
        looks.emplace(shard, cluster.look().shard(ShardId(shard))).first->second.ask_ahead();
    }
    const auto until = std::chrono::steady_clock::now() + kTreeConfirmedWithin;
    for (const auto& [shard, look] : looks) {
        if (look.confirmed_by(until) && look.read(read).ok()) out.add_shards(shard);
    }
}

void walk_level(LevelWalk walk, bool certificates, LevelPage& page) {
    while (const auto child = walk.next()) {
        LevelPage::Entry entry{child->has_children, 0, 0};
        (certificates ? entry.certificate_bytes : entry.retained_bytes) = child->bytes;
        if (!page.add(child->name, entry)) return;
        if (walk.work() > kWalkWorkMax) return page.end_at(child->name);
    }
}

void read_level(const cluster::ShardRunner& shard, const v1::TopicLevelQuestion& question,
                LevelPage& page) {
    const LevelWalk::Seek seek = [&shard, now = shard.time()](std::string_view from) {
        return shard.state().retained_from(from, now);
    };
    std::optional<std::string> after;
    if (question.resumes()) after = question.after();
    walk_level({seek, question.prefix(), after}, false, page);
    if (question.prefix().starts_with(sparkplug::kNamespace)) {
        walk_level({seek, certificate_topic(question.prefix()), after}, true, page);
    } else if (question.prefix().empty()) {
        const std::string_view name =
            sparkplug::kNamespace.substr(0, sparkplug::kNamespace.find('/'));
        const std::string below = certificate_topic(sparkplug::kNamespace);
        if ((!after || name > *after) && seek(below).first.starts_with(below))
            page.add(name, {true, 0, 0});
    }
}

}  // namespace

// Below spBv1.0/, the levels of the birth certificates are merged in.
Result<v1::TreePart> requests::ListTopicLevel::answer(InspectedNode& node,
                                                      const Question& question) {
    LevelPage page(question.limit());
    v1::TreePart out;
    const auto read = [&](const cluster::ShardRunner& shard) {
        read_level(shard, question, page);
        return Status();
    };
    read_shards(node.cluster, {question.shards().begin(), question.shards().end()}, read, out);
    for (const auto& [name, entry] : page.entries()) {
        v1::TreePart::Level& added = *out.add_levels();
        added.set_name(name);
        added.set_has_children(entry.has_children);
        added.set_retained_bytes(entry.retained_bytes);
        added.set_certificate_bytes(entry.certificate_bytes);
    }
    out.set_more(page.more());
    return out;
}

Result<v1::TreePart> requests::ReadRetainedValues::answer(InspectedNode& node,
                                                          const Question& question) {
    std::set<uint32_t> shards;
    for (const auto& topic : question.topics())
        shards.insert(topic.shard());
    v1::TreePart out;
    std::size_t room = kWholePayloadBytes;
    bool full = false;
    const auto add = [&](const mqtt::MessageView& message, bool whole) {
        whole = whole && question.payloads() && message.payload.size() <= kWholePayloadBytes;
        if (whole && message.payload.size() > room) {
            full = true;
            return out.add_unread(std::string(message.topic));
        }
        if (whole) room -= message.payload.size();
        v1::TopicMessage& added = *out.add_messages();
        describe_message(message, added);
        if (!question.payloads()) return;
        added.set_payload(
            std::string(whole ? message.payload : message.payload.substr(0, kPreviewBytes)));
    };
    const auto read = [&](const cluster::ShardRunner& shard) -> Status {
        for (const auto& topic : question.topics()) {
            if (topic.shard() != shard.shard().value()) continue;
            if (full) {
                out.add_unread(topic.name());
                continue;
            }
            const auto found = shard.state().retained_get(
                topic.name(), shard.time(), [&](const cluster::RetainedView& retained) {
                    add(retained.message, topic.whole());
                });
            if (!found.ok()) return found.error();
        }
        return {};
    };
    read_shards(node.cluster, shards, read, out);
    return out;
}

}  // namespace quorate::broker
