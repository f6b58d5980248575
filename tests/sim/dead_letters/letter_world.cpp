#include "tests/sim/dead_letters/letter_world.h"

#include <algorithm>
#include <utility>

namespace quorate::sim::letters {
namespace {

using cluster::AckKind;
using cluster::DeadLetterFate;
using cluster::LaneClass;

constexpr uint32_t kLettersMax = 12;
constexpr uint32_t kQueueMax = 24;
constexpr uint64_t kSteps = 600;
constexpr ClusterTime kNow{1000};

std::string flat_of(const std::string& payload) {
    mqtt::MessageView message;
    message.topic = "t";
    message.payload = payload;
    message.qos = mqtt::QoS::AtLeastOnce;
    std::string flat;
    mqtt::encode_message(flat, message);
    return flat;
}

}  // namespace

void LetterWorld::complain(std::string violation) {
    if (violation_.empty()) violation_ = std::move(violation);
}

cluster::Answer LetterWorld::apply(LaneClass lane, const cluster::CommandBody& body) {
    const bool numbered = lane != LaneClass::Leader;
    cluster::CommandHeader header;
    header.lane = {make_incarnation(NodeId(1), 1), 0, lane};
    if (numbered) header.number = CommandNumber(++commands_);
    std::string command;
    cluster::encode_command(command, header, body);
    while (replicas_.idle()) {
        replicas_.propose(command);
        if (random_.chance(1, 10)) (void)replicas_.crash_a_replica();
    }
    const cluster::Answer answer = replicas_.commit(kNow).answers.at(0);
    if (numbered && random_.chance(1, 10)) {  // the answer was lost with its leader
        replicas_.elect();
        replicas_.propose(command);
        if (replicas_.commit(kNow).answers.at(0).code != cluster::AnswerCode::Duplicate)
            complain("a repeated command is not answered as a duplicate");
        ++counts_.repeats;
    }
    return answer;
}

void LetterWorld::attach() {
    cluster::Attach body;
    body.client_id = "connector";
    body.session_expiry_s = cluster::kNeverExpires;
    body.connection.incarnation = make_incarnation(NodeId(1), 1);
    body.queue_limits = {kQueueMax, 1U << 20U, cluster::QueuePolicy::DropOldest};
    const auto result = std::get<cluster::AttachResult>(apply(LaneClass::Control, body).result);
    session_ = result.session;
    epoch_ = result.epoch;
    next_read_ = {};
    apply(LaneClass::Control,
          cluster::Subscribe{session_, epoch_, {{"t", mqtt::QoS::AtLeastOnce}}});
}

void LetterWorld::crash_holder() {
    if (std::ranges::count(acks_, AckKind::PubrecError, &cluster::AckItem::kind) > 0)
        ++counts_.crashes_before_ack;
    acks_.clear();
    const Epoch before = epoch_;
    cluster::Detached lost;
    lost.session = session_;
    lost.epoch = epoch_;
    apply(LaneClass::Control, lost);
    attach();
    const std::string flat = flat_of("of a superseded holder");
    const cluster::KeepDeadLetter late{
        session_, before, cluster::DeadLetterKind::Live, {}, kLettersMax, 1U << 20U, 1, "", flat};
    if (apply(LaneClass::Leader, late).code != cluster::AnswerCode::StaleEpoch)
        complain("a superseded holder keeps a dead letter");
}

std::vector<LetterWorld::Item> LetterWorld::queued(MessageNumber from) const {
    std::vector<Item> out;
    const Status read = replicas_.leader().read_queue(
        session_, from, UINT32_MAX, UINT64_MAX, kNow, [&out](const cluster::QueueEntryView& entry) {
            out.push_back({entry.number, std::string(entry.message.payload)});
            return true;
        });
    ASSERT(read.ok(), "the queue cannot be read");
    return out;
}

LetterWorld::Letters LetterWorld::letters() const {
    Letters out;
    const Status read = replicas_.leader().read_dead_letters(
        session_, 0, [&out](const cluster::DeadLetterView& letter) {
            out[letter.number] = {letter.queued_as, std::string(letter.message.payload)};
            ASSERT(letter.cause == "rejected " + out[letter.number].payload, "another cause");
            return true;
        });
    ASSERT(read.ok(), "the dead letters cannot be read");
    return out;
}

void LetterWorld::publish() {
    if (queued({}).size() == kQueueMax) return;
    const std::string flat = flat_of(std::to_string(published_++));
    apply(LaneClass::Control, cluster::Enqueue{flat, {}, {}});
}

void LetterWorld::keep(const Item& item) {
    const Letters before = letters();
    const std::string flat = flat_of(item.payload);
    const std::string cause = "rejected " + item.payload;
    const cluster::KeepDeadLetter command{session_,    epoch_,      cluster::DeadLetterKind::Queued,
                                          item.number, kLettersMax, 1U << 20U,
                                          1,           cause,       flat};
    apply(LaneClass::Control, command);
    if (random_.chance(1, 10)) apply(LaneClass::Control, command);
    if (before.size() == kLettersMax) {
        given_up_.insert(before.begin()->second.payload);
        ++dropped_;
        ++counts_.dropped;
    }
    if (letters().size() != std::min<std::size_t>(before.size() + 1, kLettersMax))
        complain("a rejection does not add one dead letter");
    acks_.push_back({item.number, AckKind::PubrecError});
}

void LetterWorld::forward(bool may_reject) {
    const std::vector<Item> items = queued(next_read_);
    if (items.empty()) return;
    const Item& first = items.front();
    next_read_ = first.number.next();
    if (first.number > cursor_ && may_reject && random_.chance(1, 3)) {
        if (items.size() > 1 && random_.chance(1, 3)) {  // the later one is rejected first
            keep(items[1]);
            next_read_ = items[1].number.next();
        }
        return keep(first);
    }
    if (first.number > cursor_ && !stored_.insert(first.payload).second)
        complain("message " + first.payload + " is stored twice");
    cursor_ = std::max(cursor_, first.number);
    acks_.push_back({first.number, AckKind::Puback});
}

void LetterWorld::flush_acks() {
    apply(LaneClass::Control, cluster::Ack{session_, epoch_, std::exchange(acks_, {})});
}

void LetterWorld::take(DeadLetterFate fate, bool all) {
    const Letters before = letters();
    cluster::TakeDeadLetters command{session_, fate, UINT64_MAX};
    for (const auto& [number, item] : before) {
        if (!all && random_.chance(1, 3)) command.numbers.push_back(number);
    }
    const MessageNumber next = replicas_.leader().session(session_)->next;
    apply(LaneClass::Leader, command);
    const Letters after = letters();
    std::map<MessageNumber, std::string> taken;
    for (const auto& [number, item] : before) {
        if (!after.contains(number)) taken[item.number] = item.payload;
    }
    std::vector<std::string> expected;
    for (const auto& [number, payload] : taken) {
        if (fate == DeadLetterFate::Purge) given_up_.insert(payload);
        if (fate == DeadLetterFate::Redrive) expected.push_back(payload);
    }
    (fate == DeadLetterFate::Purge ? counts_.purged : counts_.redriven) += taken.size();
    if (!std::ranges::equal(queued(next), expected, {}, &Item::payload))
        complain("the queue does not get the redriven messages in their order");
}

void LetterWorld::check_end() {
    for (uint64_t round = 0; round < kSteps && !(queued({}).empty() && letters().empty());
         ++round) {
        forward(false);
        flush_acks();
        take(DeadLetterFate::Redrive, true);
    }
    for (uint64_t each = 0; each < published_; ++each) {
        const std::string payload = std::to_string(each);
        if (!stored_.contains(payload) && !given_up_.contains(payload))
            complain("message " + payload + " is lost");
    }
    const cluster::SessionView session = *replicas_.leader().session(session_);
    if (session.dead_letters.dropped != dropped_) complain("dropped dead letters are miscounted");
    if (session.dropped != 0) complain("a redrive has pushed a message out of the queue");
    publish();
    keep(queued({}).back());
    cluster::Attach removal;
    removal.client_id = "connector";
    removal.clean_start = true;
    apply(LaneClass::Control,
          cluster::Detached{session_, epoch_, cluster::DetachHow::Lost, {}, {}});
    apply(LaneClass::Control, removal);
    for (int crashes = 0; crashes < 5; ++crashes)
        (void)replicas_.crash_a_replica();
    if (replicas_.leader().usage().disk != 0) complain("a removal leaves dead letters behind");
}

std::string LetterWorld::run() {
    attach();
    for (uint64_t step = 0; step < kSteps && violation_.empty(); ++step) {
        const uint64_t choice = random_.below(100);
        if (choice < 30) {
            publish();
        } else if (choice < 75) {
            forward(true);
        } else if (choice < 87) {
            flush_acks();
        } else if (choice < 93) {
            crash_holder();
        } else if (choice < 99) {
            take(DeadLetterFate::Redrive, random_.chance(1, 2));
        } else {
            take(DeadLetterFate::Purge, false);
        }
    }
    if (violation_.empty()) check_end();
    return violation_.empty() ? replicas_.fault() : violation_;
}

}  // namespace quorate::sim::letters
