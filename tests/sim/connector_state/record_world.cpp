#include "tests/sim/connector_state/record_world.h"

#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "cluster/group/group_ids.h"
#include "cluster/meta/meta_state.h"
#include "proto/base/hash.h"
#include "tests/unit/shard/invariants.h"

namespace quorate::sim {
namespace {

constexpr std::string_view kRecordName = "sink";
constexpr uint64_t kSetUpToken = UINT64_MAX;

class RecordSubject final : public Subject, private cluster::StateMachine {
  public:
    explicit RecordSubject(RecordWorld& world) : world_(world) {}

    [[nodiscard]] cluster::StateMachine& machine() override { return *this; }
    [[nodiscard]] std::optional<std::string> next_command(Random& random,
                                                          ClusterTime /*now*/) override {
        if (closed_ || random.chance(1, 2)) return std::nullopt;
        std::string command;
        if (state_.cluster_id() == 0) {
            cluster::FormCluster form{1, {1, 0}, 1, {{"n1", ""}}, {}};
            for (const GroupId group :
                 {cluster::kMetaGroup, cluster::kWildcardsGroup, cluster::group_of(ShardId(0))})
                form.groups.push_back({group, {NodeId(1)}, {}});
            cluster::encode_meta_command(command, kSetUpToken, form);
        } else if (!state_.node(NodeId(1))->up()) {
            cluster::encode_meta_command(command, kSetUpToken, cluster::StartNode{NodeId(1), ""});
        } else {
            const std::string read = record();
            const std::string edited = read + mark_of(++world_.last_edit);
            cluster::encode_meta_command(
                command, world_.last_edit,
                cluster::ChangeConnector{kRecordName, edited, read.empty() ? 0 : hash64(read)});
        }
        return command;
    }
    void close() override { closed_ = true; }
    void judge() override {
        const std::string text = record();
        for (const uint64_t edit : world_.applied) {
            if (text.find(mark_of(edit)) == std::string::npos)
                complaint_ = fmt::format("edit {} was answered Applied and is lost", edit);
        }
    }
    [[nodiscard]] std::string complaint() const override { return complaint_; }
    [[nodiscard]] uint64_t digest() const override { return state_.digest(); }

  private:
    static std::string mark_of(uint64_t edit) { return fmt::format("({})", edit); }
    [[nodiscard]] std::string record() const {
        const auto found = state_.connectors()->find(kRecordName);
        return found == state_.connectors()->end() ? std::string() : found->second;
    }

    [[nodiscard]] Status load(storage::StateStore& store, LogIndex /*applied*/,
                              ClusterTime /*time*/) override {
        return state_.load(store);
    }
    [[nodiscard]] Status apply(const cluster::CommandEntry& entry,
                               storage::StateBatch& batch) override {
        cluster::CommandReader commands = entry.commands;
        while (const auto command = commands.next()) {
            const auto answer = state_.apply(*command, batch);
            if (!answer.ok()) return answer.error();
            if (answer->token != kSetUpToken) answers_.push_back(*answer);
        }
        if (complaint_.empty()) complaint_ = cluster::testing::broken_invariant(state_);
        return {};
    }
    void applied(LogIndex /*index*/) override {
        for (const cluster::MetaAnswer& answer : std::exchange(answers_, {})) {
            if (answer.code == cluster::MetaCode::Applied) {
                world_.applied.insert(answer.token);
            } else if (answer.code == cluster::MetaCode::Stale) {
                ++world_.stale;
            } else {
                complaint_ = fmt::format("an edit is refused: {}", to_string(answer.code));
            }
        }
    }
    void on_leader(Term /*term*/) override {}
    void on_follower(Term /*term*/) override {}

    RecordWorld& world_;
    cluster::MetaState state_;
    std::vector<cluster::MetaAnswer> answers_;
    bool closed_ = false;
    std::string complaint_;
};

}  // namespace

std::unique_ptr<Subject> RecordWorld::make_subject() {
    return std::make_unique<RecordSubject>(*this);
}

}  // namespace quorate::sim
