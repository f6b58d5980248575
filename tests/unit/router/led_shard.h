// One shard with its leader: a real group on stores in memory, the worker around it, and a loop
// that asks. What the worker sends itself arrives; what it sends other nodes is kept by `Others`.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cluster/group/group_ids.h"
#include "cluster/group/group_runner.h"
#include "cluster/worker/leader/shard_runner.h"
#include "storage/memory_stores.h"
#include "tests/unit/catch.h"
#include "tests/unit/router/node.h"
#include "tests/unit/storage/failing_store.h"

namespace quorate::cluster::testing {

class StillClock final : public Clock {
  public:
    [[nodiscard]] std::chrono::nanoseconds now() const override { return time; }
    [[nodiscard]] std::chrono::milliseconds wall() const override { return {}; }
    std::chrono::nanoseconds time{std::chrono::seconds(1)};
};

// Writes at once, and says so when it is asked.
class PromptLog final : public storage::LogSink {
  public:
    explicit PromptLog(storage::LogStore& store) : store_(store) {}
    void submit(storage::LogRequest request) override {
        REQUIRE(store_.write({&request.batch, 1}, storage::Durability::Synced).ok());
        done_.push_back(std::move(request.done));
    }
    bool complete() {
        if (done_.empty()) return false;
        Task done = std::move(done_.front());
        done_.pop_front();
        done();
        return true;
    }

  private:
    storage::LogStore& store_;
    std::deque<Task> done_;
};

class NoLinks final : public MessageSink {
  public:
    void send(GroupId /*group*/, raft::Message /*message*/) override {}
};

class LedShard {
  public:
    enum class Start : uint8_t { Now, Later };  // Later: the test calls start_serving()

    // With `among`: one of several nodes. The shard is number 0 of so many.
    explicit LedShard(const OtherNodes* among = nullptr, uint32_t shards = 1,
                      const ShardOptions& shard_options = {}, Start start = Start::Now)
        : node_({}, among, shards) {
        LogOptions options;
        options.level = LogLevel::Error;
        auto logger = Logger::open(options);
        REQUIRE(logger.ok());
        logger_ = std::move(*logger);
        GroupRunnerOptions runner_options;
        runner_options.post_log_done = [this] { runner_->log_done(); };
        MessageSink* links = among == nullptr ? nullptr : &links_;
        runner_ = std::make_unique<GroupRunner>(GroupContext{log_, store_, clock_, &disk_, links},
                                                sink_, runner_options);
        shard_ = std::make_unique<ShardRunner>(ShardId(0), shard_options, SharedLeaderOptions{},
                                               node_.router, Log(*logger_, "test"));
        GroupOptions of_group;
        of_group.id = group_of(ShardId(0));
        const auto added = runner_->add(of_group, *shard_);
        REQUIRE(added.ok());
        group_ = *added;
        shard_->set_group(group_);
        node_.router.add_runner(of_group.id, *shard_);
        settle();
        if (start == Start::Now) shard_->start_serving();
        settle();
    }

    void fill(uint64_t percent) {
        percent_ = percent;
        clock_.time += storage::DiskWatch::kPeriod * 2;
    }

    void pass(std::chrono::milliseconds time) {
        clock_.time += time;
        settle();
    }
    [[nodiscard]] LogIndex last_index() const { return group_->last_index(); }

    // Proposes a loop's command; what it is answered is in `answers` once it is.
    uint64_t ask(const CommandBody& body, uint8_t ack_delay_ms = 0) {
        ++number_;
        return ask_again(body, ack_delay_ms);
    }
    // Under the number of the last one: its answer was lost.
    uint64_t ask_again(const CommandBody& body, uint8_t ack_delay_ms = 0) {
        CommandHeader header;
        header.lane = {Node::kIncarnation, 0, LaneClass::Control};
        header.number = CommandNumber(number_);
        header.token = with_ack_delay(number_, ack_delay_ms);
        std::string bytes;
        encode_command(bytes, header, body);
        shard_->propose(bytes);
        settle();
        return number_;
    }
    [[nodiscard]] std::optional<AnswerCode> code(uint64_t number) const {
        const auto found = answers.find(number);
        return found == answers.end() ? std::nullopt : std::optional(found->second.code);
    }

    // Until nothing is left to do. What the end of a turn proposes needs another one.
    void settle() {
        for (int turn = 0; turn < 6; ++turn) {
            this->turn();
            node_.show();
            for (const auto& parcel : std::exchange(node_.to_worker, {}))
                node_.router.receive(*parcel);
        }
    }
    // What the worker sends itself stays in Node::to_worker.
    void turn() {
        while (runner_->turn() || sink_.complete())
            continue;
        node_.turn();
        for (const auto& parcel : node_.to_loop) {
            for (const GroupAnswer& answer : parcel->answers)
                answers[answer.answer.number.value()] = answer.answer;
            parcel->deliveries.for_each([this](const DeliveryView& delivery) {
                delivered.emplace_back(delivery.message.payload);
            });
            pages.insert(pages.end(), parcel->retained.begin(), parcel->retained.end());
            taken.insert(taken.end(), parcel->taken.taken.begin(), parcel->taken.taken.end());
        }
    }

    AttachResult attach(std::string_view client, uint32_t expiry_s = 100) {
        Attach body;
        body.client_id = client;
        body.session_expiry_s = expiry_s;
        body.receive_maximum = 10;
        body.connection = Node::connection(static_cast<uint32_t>(number_));
        const uint64_t asked = ask(body);
        REQUIRE(code(asked) == AnswerCode::Applied);
        return std::get<AttachResult>(answers[asked].result);
    }
    // Where the disk holds `text`, it holds something else now.
    void damage(std::string_view text) {
        storage::StateBatch batch;
        const Status scanned =
            state_.scan("", "\xFF", [&](std::string_view key, std::string_view value) {
                if (value.find(text) != std::string_view::npos) batch.put(key, "damaged");
                return true;
            });
        REQUIRE(scanned.ok());
        REQUIRE(state_.write(batch).ok());
    }
    [[nodiscard]] GroupHealth health() const { return group_->health(); }
    [[nodiscard]] Group& group() { return *group_; }
    [[nodiscard]] ShardRunner& runner() { return *shard_; }
    [[nodiscard]] const ShardState& state() const { return shard_->state(); }
    [[nodiscard]] quorate::test::FailingStore& store() { return store_; }
    [[nodiscard]] Node& node() { return node_; }

    std::map<uint64_t, Answer> answers;
    std::vector<std::string> delivered;  // payloads
    std::vector<RetainedPage> pages;
    std::vector<TakenBatch::Taken> taken;

  private:
    std::unique_ptr<Logger> logger_;
    Node node_;
    storage::MemoryLogStore log_;
    storage::MemoryStateStore state_;
    quorate::test::FailingStore store_{state_};
    StillClock clock_;
    NoLinks links_;
    PromptLog sink_{log_};
    uint64_t percent_ = 0;
    storage::DiskWatch disk_{[this] { return storage::DiskUse{100, percent_}; }};
    std::unique_ptr<GroupRunner> runner_;
    std::unique_ptr<ShardRunner> shard_;
    Group* group_ = nullptr;
    uint64_t number_ = 0;
};

inline Subscribe subscribe_to(const AttachResult& session, std::string_view filter) {
    Subscribe body{session.session, session.epoch, {}};
    body.requests.push_back({filter, mqtt::QoS::ExactlyOnce});
    return body;
}

}  // namespace quorate::cluster::testing
