#include "tests/sim/modbus/write_simulation.h"

#include <deque>
#include <map>
#include <memory>

#include "broker/connector/modbus/gateway.h"
#include "cluster/shard/shard_state.h"
#include "proto/base/environment.h"
#include "storage/memory_stores.h"
#include "tests/unit/shard/invariants.h"

namespace quorate::sim {
namespace {

namespace connector = broker::connector;
namespace modbus = connector::modbus;
using modbus::Milliseconds;

constexpr Milliseconds kMaxAge{2000};
constexpr int kSteps = 1500;

// One shard with the connector's session. Applying a command is its commit.
class SessionShard {
  public:
    SessionShard() { restart(); }

    void restart() {
        cluster::ShardState::Identity identity;
        identity.layout.shards = 1;
        state_ = std::make_unique<cluster::ShardState>(identity, cluster::ShardOptions{});
        const Status loaded = state_->load(store_);
        ASSERT(loaded.ok(), "the shard loads");
    }

    // Incarnation 0: the leader proposes it.
    std::optional<cluster::Answer> commit(Incarnation from, const cluster::CommandBody& body) {
        cluster::CommandHeader header;
        header.lane.incarnation = from;
        if (from == Incarnation()) {
            header.lane.lane_class = cluster::LaneClass::Leader;
        } else {
            header.number = ++numbers_[from];
        }
        std::string command;
        cluster::encode_command(command, header, body);
        storage::StateBatch batch;
        cluster::Actions actions;
        const Status applied = state_->apply(kTime, command, batch, actions);
        state_->end_entry(batch);
        cluster::testing::assert_invariants(*state_);
        const Status stored = store_.write(batch);
        ASSERT(applied.ok() && stored.ok(), "the shard takes the command");
        if (actions.answers.empty()) return std::nullopt;
        return actions.answers.front();
    }

    [[nodiscard]] std::optional<connector::Message> first_from(SessionId session,
                                                               MessageNumber from) const {
        std::optional<connector::Message> out;
        const Status read = state_->read_queue(session, from, 1, UINT32_MAX, kTime,
                                               [&out](const cluster::QueueEntryView& entry) {
                                                   out = connector::Message();
                                                   out->number = entry.number.value();
                                                   out->packet_id = entry.packet_id.value();
                                                   out->content = mqtt::Message(entry.message);
                                                   return false;
                                               });
        ASSERT(read.ok(), "the queue is readable");
        return out;
    }

  private:
    static constexpr ClusterTime kTime{1000};  // nothing in this session expires

    storage::MemoryStateStore store_;
    std::unique_ptr<cluster::ShardState> state_;
    std::map<Incarnation, CommandNumber> numbers_;
};

// A node that has attached. What it sends waits in `acks` and `publishes` until the world takes it.
struct Holder final : connector::Session, connector::Reporter {
    struct Uncommitted {
        std::vector<cluster::AckItem> items;
        uint64_t fence = 0;
    };

    Holder(const modbus::DeviceSettings& device, const connector::Settings& settings, uint64_t seed)
        : gateway({device, settings, *this, *this}, seed) {}

    const connector::SessionInfo& info() const override { return session_info; }
    void acknowledge(uint16_t packet_id, connector::Ack kind) override {
        const bool done = kind == connector::Ack::Done;
        const cluster::AckItem item{
            numbers.at(packet_id), done ? cluster::AckKind::Puback : cluster::AckKind::PubrecError};
        acks.push_back({{item}, 0});
    }
    void fence(uint64_t token) override { acks.push_back({{}, token}); }
    void publish(connector::Outgoing outgoing) override {
        publishes.push_back(std::move(outgoing));
    }
    void release(uint16_t /*packet_id*/) override {}
    std::size_t publish_backlog() const override { return 0; }
    void count(connector::Counter /*counter*/, uint64_t /*amount*/) override {}
    void connected() override {}
    void failed(std::string_view /*cause*/) override {}
    void warn(std::string_view /*cause*/) override {}

    connector::SessionInfo session_info;
    Incarnation incarnation;
    Epoch epoch;
    MessageNumber next_number;
    std::map<uint16_t, MessageNumber> numbers;
    std::deque<Uncommitted> acks;
    std::deque<connector::Outgoing> publishes;
    std::vector<connector::SessionEvent> events;
    std::optional<modbus::Request> request;  // decided, and not yet at the device
    std::optional<modbus::Reply> reply;      // on its way back
    Milliseconds paused_until{0};
    bool crashed = false;
    std::map<uint8_t, uint16_t> last_written;  // by unit
    modbus::Gateway gateway;
};

class WriteWorld {
  public:
    WriteWorld(uint64_t seed, bool faults) : random_(seed), faults_(faults) {
        device_.to = "d";
        device_.every = Milliseconds(200);
        device_.points.emplace_back().name = "p";
        device_.points[0].write = modbus::WriteRule{{faults ? kMaxAge : 100 * kMaxAge}};
        device_.points.push_back(device_.points[0]);
        device_.points[1].name = "q";
        device_.points[1].unit = 2;
        settings_.dead_letter = "dead";
        settings_.retry = {Milliseconds(20), Milliseconds(200)};
        attach();
        shard_.commit(
            current().incarnation,
            cluster::Subscribe{
                session_, current().epoch, {{"d/+/set", mqtt::QoS::AtLeastOnce, true, true}}});
    }

    WriteRun run() {
        for (int i = 0; i < kSteps; ++i) {
            if (random_.chance(1, 30)) send_command(!random_.chance(1, 6));
            if (faults_ && random_.chance(1, 60)) inject_fault();
            step();
        }
        faults_ = second_unit_dead_ = false;
        if (current().crashed) replace_holder();
        now_ += 2 * kMaxAge;
        settle();
        send_command(true);
        settle();
        judge();
        return run_;
    }

  private:
    // Its index is its value and its id.
    struct Sent {
        Milliseconds received{0};
        bool valid = true;
        int deliveries = 0;
        int writes = 0;
        int letters = 0;
        std::vector<std::string> results{};
    };

    Holder& current() { return *holders_.back(); }
    [[nodiscard]] modbus::Now now() const { return {now_, now_}; }
    void check(bool holds, WriteViolation violation) {
        if (!holds) run_.violations.insert(violation);
    }

    void attach() {
        Holder& holder =
            *holders_.emplace_back(std::make_unique<Holder>(device_, settings_, random_.next()));
        holder.incarnation = make_incarnation(NodeId(1), ++starts_);
        cluster::Attach body;
        body.client_id = "$connector/d/0";
        body.session_expiry_s = cluster::kNeverExpires;
        body.connection.incarnation = holder.incarnation;
        const auto result =
            std::get<cluster::AttachResult>(shard_.commit(holder.incarnation, body).value().result);
        session_ = result.session;
        holder.epoch = result.epoch;
        holder.next_number = result.first_unacked;
        if (holders_.size() > 3) holders_.pop_front();
    }

    // The old holder is not told, and goes on if it is alive.
    void replace_holder() {
        const Holder& old = current();
        if (old.crashed || random_.chance(1, 2)) {
            shard_.commit(Incarnation(), cluster::NodeDown{old.incarnation});
        } else {
            shard_.commit(old.incarnation,
                          cluster::Detached{session_, old.epoch, cluster::DetachHow::Lost,
                                            std::nullopt, MessageNumber()});
        }
        attach();
    }

    void inject_fault() {
        const uint64_t kind = current().crashed ? 3 : random_.below(7);
        if (kind == 6) second_unit_dead_ = !second_unit_dead_;
        if (kind == 0) current().crashed = true;
        if (kind == 1 || kind == 2)
            current().paused_until = now_ + Milliseconds(random_.below(3000));
        if (kind == 2 || kind == 3) replace_holder();
        if (kind == 4) shard_.restart();
        if (kind == 5) now_ += Milliseconds(random_.below(3000));
    }

    void send_command(bool valid) {
        const std::string id = std::to_string(sent_.size());
        const bool retained = !valid && random_.chance(1, 2);
        const std::string payload =
            "{\"id\":" + id + ",\"value\":" + id + (valid || retained ? "}" : ".5}");
        mqtt::MessageView message;
        message.topic = random_.chance(1, 2) ? "d/p/set" : "d/q/set";
        message.payload = payload;
        message.qos = mqtt::QoS::AtLeastOnce;
        message.retain = retained;
        message.publisher = 1;
        std::string flat;
        mqtt::encode_message(flat, message);
        shard_.commit(make_incarnation(NodeId(2), 1),
                      cluster::Enqueue{flat, std::nullopt, std::nullopt});
        sent_.push_back({now_, valid});
    }

    Sent& sent_of(const std::string& payload) {
        return sent_.at(std::stoul(payload.substr(payload.find("\"id\":") + 5)));
    }

    void step() {
        now_ += Milliseconds(random_.below(10));
        Holder& holder =
            random_.chance(2, 3) ? current() : *holders_[random_.below(holders_.size())];
        const uint64_t kind = random_.below(6);
        // What a holder has sent may arrive after its crash.
        if (kind == 0) commit_ack(holder);
        if (kind == 1) accept_publishes(holder);
        if (kind == 2) deliver();
        if (kind > 2 && !holder.crashed && now_ >= holder.paused_until) run_holder(holder);
    }

    void settle() {
        for (int i = 0; i < kSteps / 3; ++i) {
            for (const auto& holder : holders_) {
                commit_ack(*holder);
                accept_publishes(*holder);
                if (!holder->crashed) run_holder(*holder);
            }
            deliver();
            now_ += Milliseconds(1);
        }
    }

    void commit_ack(Holder& holder) {
        if (holder.acks.empty()) return;
        const Holder::Uncommitted first = std::move(holder.acks.front());
        holder.acks.pop_front();
        const auto answer =
            shard_.commit(holder.incarnation, cluster::Ack{session_, holder.epoch, first.items});
        if (first.fence != 0 && answer && answer->code == cluster::AnswerCode::Applied)
            holder.events.emplace_back(connector::Fenced{first.fence});
    }

    // Also those of an old holder: a result must be true whoever publishes it.
    void accept_publishes(Holder& holder) {
        for (const connector::Outgoing& each : std::exchange(holder.publishes, {})) {
            const std::string& payload = each.message.payload;
            if (each.message.topic.ends_with("/result"))
                sent_of(payload).results.push_back(payload);
            // Only the current epoch can keep a dead letter.
            if (each.dead_letter && &holder == &current()) ++sent_of(payload).letters;
            holder.events.emplace_back(connector::Published{each.token});
        }
    }

    void deliver() {
        Holder& holder = current();
        std::optional<connector::Message> message = shard_.first_from(session_, holder.next_number);
        if (!message) return;
        Sent& sent = sent_of(message->content.payload);
        ++sent.deliveries;
        message->received_us = 1000 * static_cast<uint64_t>(sent.received.count());
        message->client_id = "operator";
        holder.numbers[message->packet_id] = MessageNumber(message->number);
        holder.next_number = MessageNumber(message->number + 1);
        holder.events.emplace_back(connector::Delivered{std::move(*message)});
    }

    void run_holder(Holder& holder) {
        using Kind = modbus::Gateway::Step::Kind;
        if (holder.request) return reach_device(holder);
        if (const auto reply = std::exchange(holder.reply, std::nullopt))
            return holder.gateway.on_reply(now(), *reply);
        for (connector::SessionEvent& event : std::exchange(holder.events, {}))
            holder.gateway.on_event(now(), std::move(event));
        const modbus::Gateway::Step next = holder.gateway.next(now());
        if (next.kind == Kind::Connect) {
            const bool refused = faults_ && random_.chance(1, 5);
            holder.gateway.on_connected(
                now(), refused ? Status(Error{ErrorCode::Io, "refused"}) : Status());
        }
        if (next.kind != Kind::Exchange) return;
        holder.request = next.request;
        if (next.request.words.empty()) return;
        // A pause can still delay the write, so the age counts at the decision.
        check(now_ - sent_.at(next.request.words[0]).received <= device_.points[0].write->max_age,
              WriteViolation::WrittenTooOld);
    }

    void reach_device(Holder& holder) {
        using Kind = modbus::Reply::Kind;
        const modbus::Request request = *std::exchange(holder.request, std::nullopt);
        modbus::Reply reply{Kind::Ok, {0}, "fault", modbus::Exception::IllegalValue};
        uint64_t fault = faults_ ? random_.below(24) : 24;
        if (second_unit_dead_ && request.unit == 2) fault = 2;
        if (fault == 0) reply.kind = Kind::NotSent;
        if (fault == 1) reply.kind = Kind::Refused;
        if (fault == 2 || fault == 3) reply.kind = Kind::Lost;  // the request, or its answer
        reply.closed = reply.kind == Kind::Lost && random_.chance(1, 4);
        holder.reply = reply;
        if (fault < 3 || request.words.empty()) return;
        Sent& sent = sent_.at(request.words[0]);
        ++sent.writes;
        const uint16_t index = request.words[0];
        check(std::exchange(holder.last_written[request.unit], index) <= index,
              WriteViolation::OutOfOrder);
        if (holder.last_written[request.unit == 1 ? 2 : 1] > index) ++run_.passed;
        if (sent.deliveries > 1) ++run_.written_after_redelivery;
        if (&holder != &current()) ++run_.written_by_old_holder;
    }

    void judge() {
        for (const Sent& sent : sent_) {
            check(sent.writes <= 1, WriteViolation::WrittenTwice);
            check(sent.valid || sent.writes == 0, WriteViolation::InvalidWritten);
            check(sent.results.size() <= 1, WriteViolation::TwoResults);
            check(sent.valid || sent.letters > 0, WriteViolation::LetterLost);
            check(sent.writes == 0 || sent.letters == 0, WriteViolation::LetterOfWritten);
            if (sent.valid) ++run_.valid;
            if (sent.writes > 0) ++run_.written;
            if (sent.results.empty()) ++(sent.writes > 0 ? run_.written_without_result : run_.lost);
            for (const std::string& result : sent.results) {
                if (result.starts_with(R"({"result":"expired")")) ++run_.expired;
                if (result.starts_with(R"({"result":"unknown")")) {
                    ++run_.unknown;
                    continue;
                }
                check(result.starts_with(R"({"result":"written")") == (sent.writes > 0),
                      WriteViolation::FalseResult);
            }
        }
        check(sent_.back().writes > 0 && !shard_.first_from(session_, MessageNumber(1)),
              WriteViolation::Stuck);
    }

    Random random_;
    bool faults_;
    bool second_unit_dead_ = false;
    Milliseconds now_{1'000'000};
    modbus::DeviceSettings device_;
    connector::Settings settings_;
    SessionShard shard_;
    SessionId session_;
    uint32_t starts_ = 0;
    std::deque<std::unique_ptr<Holder>> holders_;  // the last one has the session
    std::vector<Sent> sent_;
    WriteRun run_;
};

}  // namespace

WriteRun simulate_writes(uint64_t seed, bool faults) {
    return WriteWorld(seed, faults).run();
}

}  // namespace quorate::sim
