#include "tests/sim/republish/rule_world.h"

#include <fmt/format.h>

namespace quorate::sim::republish {
namespace {

using cluster::AnswerCode;

constexpr uint64_t kOutboxMax = 48;
constexpr uint64_t kFaultSteps = 1500;
constexpr uint64_t kQueuedMax = 20;

cluster::ShardOptions small_outbox() {
    cluster::ShardOptions options;
    options.outbox_entries_max = kOutboxMax;
    return options;
}

}  // namespace

RuleWorld::RuleWorld(uint64_t seed, Counts& counts)
    : random_(seed), counts_(counts), replicas_(random_, small_outbox()) {}

void RuleWorld::complain(std::string violation) {
    if (violation_.empty()) violation_ = std::move(violation);
}

cluster::Answer RuleWorld::commit(std::string command) {
    replicas_.propose(std::move(command));
    return replicas_.commit(ClusterTime(static_cast<uint64_t>(now_.count()))).answers.at(0);
}

cluster::Answer RuleWorld::apply(const cluster::CommandBody& body) {
    cluster::CommandHeader header;
    header.lane = {make_incarnation(NodeId(1), 1), 0, cluster::LaneClass::Control};
    header.number = CommandNumber(++commands_);
    std::string command;
    cluster::encode_command(command, header, body);
    return commit(std::move(command));
}

void RuleWorld::take_over() {
    if (!holders_.empty()) {
        apply(cluster::Detached{
            session_, holders_.back()->epoch(), cluster::DetachHow::Lost, {}, {}});
        if (random_.chance(1, 5)) remove_inputs();
    }
    cluster::Attach body;
    body.client_id = "$connector/rule/0";
    body.session_expiry_s = cluster::kNeverExpires;
    body.receive_maximum = kRuleWindow;
    body.connection.incarnation = make_incarnation(NodeId(1), 1);
    const auto result = std::get<cluster::AttachResult>(apply(body).result);
    session_ = result.session;
    apply(cluster::Subscribe{session_, result.epoch, {{"in", mqtt::QoS::AtLeastOnce}}});
    if (holders_.size() == 3) holders_.erase(holders_.begin());
    holders_.push_back(std::make_unique<RuleHolder>(random_, result));
}

std::set<uint64_t> RuleWorld::queued() const {
    std::set<uint64_t> out;
    const cluster::ShardState& shard = replicas_.leader();
    const Status read = shard.read_queue(session_, {}, UINT32_MAX, UINT64_MAX, shard.now(),
                                         [&out](const cluster::QueueEntryView& entry) {
                                             out.insert(entry.number.value());
                                             return true;
                                         });
    ASSERT(read.ok(), "the queue cannot be read");
    return out;
}

void RuleWorld::enqueue() {
    if (replicas_.leader().queue_status(session_)->messages >= kQueuedMax) return;
    const std::string payload = std::to_string(++inputs_);
    mqtt::MessageView message;
    message.topic = "in";
    message.payload = payload;
    message.qos = mqtt::QoS::AtLeastOnce;
    std::string flat;
    mqtt::encode_message(flat, message);
    apply(cluster::Enqueue{flat, {}, {}});
}

void RuleWorld::commit_for(RuleHolder& holder, bool may_lose) {
    if (holder.command() == nullptr) return;
    const uint64_t before = replicas_.leader().counts({}).outbox;
    const cluster::Answer answer = commit(*holder.command());
    const uint64_t after = replicas_.leader().counts({}).outbox;
    if (&holder != holders_.back().get()) {
        ++counts_.stale;
        if (after != before) complain("a superseded holder publishes");
    }
    if (after > kOutboxMax / 2) complain("outputs take the room of wills and QoS 2 messages");
    if (answer.code == AnswerCode::NotFound) ++counts_.gone;
    if (!may_lose || !random_.chance(1, 6)) return holder.on_answer(answer);
    replicas_.elect();
    ++counts_.lost_answers;
    if (answer.code == AnswerCode::LimitExceeded) ++counts_.lost_refusals;
}

void RuleWorld::drain_outbox(uint32_t most) {
    for (const cluster::OutboxTarget& target : replicas_.leader().outbox_targets()) {
        cluster::OutboxDone done{target, {}};
        const Status read = replicas_.leader().outbox_window(
            target, {}, most, replicas_.leader().now(), [&](const cluster::OutboxEntryView& entry) {
                receive(entry.message);
                done.numbers.push_back(entry.source.number);
            });
        ASSERT(read.ok(), "the outbox cannot be read");
        apply(done);
    }
}

void RuleWorld::receive(const mqtt::MessageView& message) {
    const uint64_t input = std::stoull(std::string(message.payload));
    if (message.topic == kLetterTopic) {
        ++fates_[input].published_letters;
        ++counts_.letters;
        return;
    }
    ++fates_[input].outputs;
    ++counts_.outputs;
    const std::pair output(input, message.payload.back());
    if (std::exchange(last_outputs_[std::string(message.topic)], output) >= output)
        complain(fmt::format("output {} is repeated or late", message.payload));
}

// A new leader can find an input expired that its predecessor has just sent.
void RuleWorld::remove_inputs() {
    const std::set<uint64_t> before = queued();
    if (before.empty()) return;
    const MessageNumber chosen(*before.begin() + random_.below(kRuleWindow / 2));
    if (random_.chance(1, 3)) {
        apply(cluster::PurgeQueue{session_, MessageNumber(chosen.value() + kRuleWindow)});
    } else {
        apply(cluster::Ack{
            session_, holders_.back()->epoch(), {{chosen, cluster::AckKind::Expired}}});
    }
    const std::set<uint64_t> after = queued();
    for (const uint64_t input : before) {
        if (!after.contains(input)) removed_.insert(input);
    }
}

void RuleWorld::step() {
    now_ += RuleHolder::Time(random_.below(20));
    RuleHolder& holder =
        random_.chance(1, 6) ? *holders_[random_.below(holders_.size())] : *holders_.back();
    const uint64_t choice = random_.below(200);
    if (choice < 30) {
        enqueue();
    } else if (choice < 50) {
        holder.pull(now_, replicas_.leader());
    } else if (choice < 110) {
        holder.run(now_);
    } else if (choice < 165) {
        commit_for(holder, true);
    } else if (choice < 188) {
        if (!stalled_) drain_outbox(static_cast<uint32_t>(1 + random_.below(16)));
    } else if (choice < 192) {
        stalled_ = random_.chance(1, 2);
    } else if (choice < 195) {
        remove_inputs();
    } else if (choice < 198) {
        (void)replicas_.crash_a_replica();
    } else {
        take_over();
    }
    if (holders_.back()->stopped()) take_over();
}

void RuleWorld::check_end() {
    for (uint64_t round = 0; round < kFaultSteps && !queued().empty(); ++round) {
        if (holders_.back()->stopped()) take_over();
        now_ += RuleHolder::Time(100);
        holders_.back()->pull(now_, replicas_.leader());
        holders_.back()->run(now_);
        commit_for(*holders_.back(), false);
        drain_outbox(UINT32_MAX);
    }
    drain_outbox(UINT32_MAX);
    if (!queued().empty()) complain("the rule does not finish its queue");
    const Status read = replicas_.leader().read_dead_letters(
        session_, 0, [this](const cluster::DeadLetterView& letter) {
            ++fates_[letter.queued_as.value()].kept_letters;
            return true;
        });
    ASSERT(read.ok(), "the dead letters cannot be read");
    for (uint64_t input = 1; input <= inputs_; ++input) {
        const auto [outputs, published, kept] = fates_[input];
        const bool gave_outputs = outputs == kOutputsPerInput && published + kept == 0;
        const bool gave_letter = outputs == 0 && published == 1 && kept == 1;
        const bool gave_nothing = outputs + published + kept == 0;
        if (is_filtered(input)
                ? gave_nothing
                : gave_letter || (removed_.contains(input) ? gave_nothing : gave_outputs))
            continue;
        complain(fmt::format("input {} has {} outputs, and {} published and {} kept dead letters",
                             input, outputs, published, kept));
    }
}

std::string RuleWorld::run() {
    take_over();
    for (uint64_t each = 0; each < kFaultSteps && violation_.empty(); ++each)
        step();
    if (violation_.empty()) check_end();
    return violation_.empty() ? replicas_.fault() : violation_;
}

}  // namespace quorate::sim::republish
