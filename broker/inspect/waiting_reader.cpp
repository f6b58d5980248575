// Answers what an administrator asks one shard about declared queues, delayed messages and
// commands.
//
// Thread: the inspector's, which waits for the shard. Errors: as ShardLook. Bounded: one call reads
// a few thousand messages at most.
#include <algorithm>
#include <map>
#include <set>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "broker/admin/queues/message_selection.h"
#include "broker/admin/queues/queue_views.h"
#include "broker/admin/readable.h"
#include "broker/inspect/inspected.h"
#include "broker/inspect/message_fields.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

// A worker reads no more than this for one question, and a page holds no more topics.
constexpr uint32_t kWaitingStepMessages = 2000;
constexpr uint64_t kWaitingStepBytes = 4U << 20U;
constexpr uint64_t kWaitingPageBytes = 256U << 10U;

uint64_t oldest_job_seconds(const cluster::ShardRunner& shard, const std::string& group) {
    const uint64_t now_ms = shard.shared().wall_ms();
    const uint64_t at_ms = shard.state().oldest_job_ms(group, shard.time()).value_or(now_ms);
    return (now_ms - std::min(now_ms, at_ms)) / 1000;
}

// A durable member keeps its messages in its own shard, which reports them like a part.
void describe_held(const cluster::ShardRunner& shard, const v1::WaitingQuestion::Groups& asked,
                   std::set<std::string> groups, v1::WaitingPart& out) {
    const cluster::QueueDefinitions* const definitions = shard.services().context().queues;
    if (const auto table =
            asked.only() || definitions == nullptr ? nullptr : definitions->get().table) {
        for (const cluster::QueueRecord& each : table->all())
            groups.insert(each.group());
    }
    for (const std::string& name : groups) {
        const uint64_t held = shard.state().held_by_members(name);
        if (held == 0) continue;
        v1::WaitingPart::Group& added = *out.add_groups();
        added.set_group(name);
        added.set_part(true);
        added.set_held(held);
    }
}

void describe_groups(const cluster::ShardRunner& shard, const v1::WaitingQuestion::Groups& asked,
                     v1::WaitingPart& out) {
    const cluster::ShardState& state = shard.state();
    const std::set<std::string> named(asked.also().begin(), asked.also().end());
    for (const std::string& name :
         asked.only() ? std::vector(named.begin(), named.end()) : state.groups()) {
        const cluster::ShardState::GroupQueue queue = state.group_queue(name);
        if (queue.declared == nullptr && !named.contains(name)) continue;
        const auto group = state.group(name);
        if (!group) continue;
        v1::WaitingPart::Group& added = *out.add_groups();
        added.set_group(name);
        added.set_part(queue.role == cluster::GroupRole::Part);
        if (queue.declared != nullptr) {
            added.set_settings(comparable_settings(*queue.declared));
            added.set_keeps_old_policy(queue.declared->keeps_old_policy);
            added.set_passed_over(shard.shared().passed_over(name));
            added.set_retrying(queue.retrying);
            if (!queue.declared->dead_letters)
                added.set_oldest_age_seconds(oldest_job_seconds(shard, name));
        }
        added.set_routed(state.awaited_route(cluster::share_filter_of(name)) == RouteSerial());
        added.set_members(static_cast<uint32_t>(group->members.size()));
        added.set_qos0_members(static_cast<uint32_t>(
            std::ranges::count(group->members, mqtt::QoS::AtMostOnce, &cluster::GroupMember::qos)));
        added.set_queued(queue.messages);
        added.set_queued_bytes(queue.bytes);
        added.set_next(group->next.value());
        added.set_held(state.outbox().of_group(name).entries);
    }
    describe_held(shard, asked, named, out);
}

// Fills one page, and says where the next begins.
class WaitingPage {
  public:
    WaitingPage(const v1::WaitingRequest& asked, v1::WaitingReply& out)
        : asked_(asked), out_(out) {}

    // Null: the request does not select it.
    v1::WaitingMessage* add(const std::string& id, std::string_view tenant,
                            const mqtt::MessageView& message) {
        ++seen_;
        read_bytes_ += message.payload.size();
        last_ = id;
        if (!asked_.tenant().empty() && tenant != asked_.tenant()) return nullptr;
        if (!asked_.topic().empty() && !mqtt::filter_matches(asked_.topic(), message.topic))
            return nullptr;
        page_bytes_ += message.topic.size();
        v1::WaitingMessage* const added = out_.add_messages();
        added->set_id(id);
        describe_message(message, *added->mutable_message());
        return added;
    }
    [[nodiscard]] bool goes_on() {
        const bool room = seen_ < kWaitingStepMessages && read_bytes_ < kWaitingStepBytes &&
                          page_bytes_ < kWaitingPageBytes &&
                          std::cmp_less(out_.messages_size(), asked_.limit());
        if (!room) out_.set_next(last_);
        return room;
    }

  private:
    const v1::WaitingRequest& asked_;
    v1::WaitingReply& out_;
    uint32_t seen_ = 0;
    uint64_t read_bytes_ = 0;
    uint64_t page_bytes_ = 0;
    std::string last_;
};

Status list_delayed(const cluster::ShardRunner& shard, const v1::WaitingRequest& asked,
                    v1::WaitingReply& out, std::vector<cluster::DelayedKey>& keys) {
    if (const auto one = WaitingId::parse(asked.id())) {
        if (shard.state().delayed().all().contains(one->key)) keys.push_back(one->key);
        return {};
    }
    WaitingPage page(asked, out);
    const auto now = std::chrono::floor<std::chrono::milliseconds>(SystemClock().wall());
    return shard.state().read_delayed(
        WaitingId::parse(asked.after()).value_or(WaitingId()).key, shard.time(),
        [&](const cluster::DelayedView& each) {
            const std::string id = WaitingId{shard.shard(), each.key}.text();
            if (v1::WaitingMessage* const added = page.add(id, each.tenant, each.message)) {
                added->set_due_at(utc_text(static_cast<uint64_t>(now.count()) + each.due_in_ms));
                keys.push_back(each.key);
            }
            return page.goes_on();
        });
}

// Only the unfinished JSON of its receipt holds the ID that the sender gave a command.
std::string command_id_in(const mqtt::MessageView& receipt) {
    const auto json = nlohmann::json::parse(std::string(receipt.payload) + '}', nullptr, false);
    const auto id = json.find("command_id");
    return id != json.end() && id->is_string() ? id->get<std::string>() : std::string();
}

Status list_device_commands(const cluster::ShardRunner& shard, const v1::WaitingRequest& asked,
                            v1::WaitingReply& out) {
    WaitingPage page(asked, out);
    return shard.state().read_device_commands(
        WaitingId::parse(asked.after()).value_or(WaitingId()).key.body,
        [&](cluster::BodyId body, const cluster::DeviceCommands::Open& open,
            mqtt::MessageView message) {
            const auto session = shard.state().session(open.session);
            const std::string id = WaitingId{shard.shard(), {{}, body}}.text();
            message.message_expiry_s.reset();  // Only its queue knows what is left of it.
            if (auto* const added = page.add(id, session ? session->tenant() : "", message)) {
                if (session) added->set_target(readable(session->client_id));
                if (const auto receipt = mqtt::decode_message(open.audience.receipt)) {
                    added->set_receipt_topic(std::string(receipt->topic));
                    added->set_command_id(command_id_in(*receipt));
                }
            }
            return page.goes_on();
        });
}

Result<v1::WaitingPart> cancel_device_command(const cluster::ShardLook& look,
                                              const v1::WaitingRequest& asked) {
    const cluster::BodyId body = WaitingId::parse(asked.id()).value_or(WaitingId()).key.body;
    bool open = false;
    const Status read = look.read([&](const cluster::ShardRunner& shard) {
        open = shard.state().device_commands().find(body) != nullptr;
        return Status();
    });
    if (!read.ok()) return read.error();
    v1::WaitingPart out;
    if (!open) return out;
    // That it is gone afterwards would prove nothing, since its device may have acknowledged it.
    const Result<uint64_t> purged =
        asked.dry_run() ? uint64_t{1} : look.commit(cluster::CancelDeviceCommands{{body}});
    if (!purged.ok()) return purged.error();
    out.set_sent(*purged == 0);
    out.mutable_page()->set_cancelled(*purged == 0 ? 0 : 1);
    return out;
}

// Adds what the step selects to `numbers`, and says in `out` where the next one begins.
Status choose_from_group(const cluster::ShardRunner& shard, const v1::WaitingQuestion::Take& take,
                         std::vector<MessageNumber>& numbers, v1::WaitingPart& out) {
    const cluster::ShardState& state = shard.state();
    for (const uint64_t each : take.numbers()) {
        if (each == UINT64_MAX || numbers.size() == cluster::TakeFromGroup::kStep) continue;
        const MessageNumber number(each);
        if (state.group_page_before(take.group(), number.next(), 1, 0) == number)
            numbers.push_back(number);
    }
    if (!take.has_only()) return {};
    const cluster::QueueSettings* const declared = state.group_queue(take.group()).declared;
    const bool dead = declared != nullptr && declared->dead_letters;
    uint32_t seen = 0;
    uint64_t bytes = 0;
    const auto visit = [&](MessageNumber number, const mqtt::MessageView& message) {
        if (is_selected(take.only(), message.topic, selection_time_ms(message, true, dead)))
            numbers.push_back(number);
        bytes += message.payload.size();
        out.set_next(number.value() + 1);
        out.set_more(++seen == kWaitingStepMessages || bytes >= kWaitingStepBytes);
        return !out.more();
    };
    return state.read_group(take.group(), MessageNumber(take.from()), kWaitingStepMessages,
                            shard.time(), visit, MessageNumber(take.before()));
}

Result<v1::WaitingPart> take_from_backlog(const cluster::ShardLook& look,
                                          const v1::WaitingQuestion::Take& take) {
    v1::WaitingPart out;
    cluster::TakeFromGroup command{take.group(), MessageNumber(take.before()), take.to()};
    const bool chooses = take.has_only() || !take.numbers().empty();
    bool ends = false;
    const Status read = look.read([&](const cluster::ShardRunner& shard) -> Status {
        if (chooses) return choose_from_group(shard, take, command.numbers, out);
        const auto queue = shard.state().group_queue(take.group());
        out.set_more(take.before() != 0 && queue.messages > 0 &&
                     (queue.first.value() < take.before() || queue.retrying > 0));
        ends = take.ends() && queue.declared != nullptr && shard.is_undefined_queue(take.group());
        return {};
    });
    if (!read.ok()) return read.error();
    if (ends) {
        const auto ended = look.commit(cluster::DeclareQueue{take.group(), std::nullopt});
        if (!ended.ok()) return ended.error();
    }
    out.set_taken(command.numbers.size());
    // Without numbers the command would take all of them.
    if (take.dry_run() || (chooses ? command.numbers.empty() : !out.more())) return out;
    const auto taken = look.commit(command);
    // A full outbox makes room by itself, and the caller asks again.
    if (!taken.ok() && taken.error().code != ErrorCode::Unavailable) return taken.error();
    out.set_taken(taken.ok() ? *taken : 0);
    if (!taken.ok()) {
        out.set_more(true);
        out.set_next(take.from());
    } else if (!chooses) {
        // Failing workers may add retries for ever, so an empty queue cannot be awaited.
        out.set_more(*taken >= cluster::TakeFromGroup::kStep);
    }
    return out;
}

}  // namespace

Result<v1::WaitingPart> requests::HandleWaiting::answer(const InspectedShard& led,
                                                        const Question& question) {
    if (question.has_take()) return take_from_backlog(led.look, question.take());
    if (question.has_cancel_command())
        return cancel_device_command(led.look, question.cancel_command());
    v1::WaitingPart out;
    cluster::CancelDelayed cancel;
    const Status read = led.look.read([&](const cluster::ShardRunner& shard) -> Status {
        if (question.has_groups()) describe_groups(shard, question.groups(), out);
        if (question.has_commands())
            return list_device_commands(shard, question.commands(), *out.mutable_page());
        if (!question.has_delayed() && !question.has_cancel()) return {};
        return list_delayed(shard, question.has_cancel() ? question.cancel() : question.delayed(),
                            *out.mutable_page(), cancel.keys);
    });
    if (!read.ok()) return read.error();
    if (question.has_cancel()) {
        Result<uint64_t> cancelled = uint64_t{cancel.keys.size()};
        if (!cancel.keys.empty() && !question.cancel().dry_run())
            cancelled = led.look.commit(cancel);
        if (!cancelled.ok()) return cancelled.error();
        out.mutable_page()->clear_messages();
        out.mutable_page()->set_cancelled(*cancelled);
    }
    return out;
}

}  // namespace quorate::broker
