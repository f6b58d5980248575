#include "cluster/backup/backup_maker.h"

#include <condition_variable>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>

#include "cluster/node/meta_runner.h"
#include "proto/base/environment.h"

namespace quorate::cluster {
namespace {

constexpr std::chrono::milliseconds kTryAgain{250};
constexpr uint32_t kOtherGroups = 2;  // meta and wildcards
constexpr std::chrono::seconds kKeepEvery{5};

// How long a cut that fails like this is tried again.
std::chrono::seconds patience_for(ErrorCode code) {
    // The other backup may have lost its node, and is then forgotten by the rest.
    if (code == ErrorCode::AlreadyExists) return StateCuts::kIdleMax + kKeepEvery;
    return code == ErrorCode::Unavailable ? BackupMaker::kTryFor : std::chrono::seconds(0);
}

}  // namespace

Result<BackupMaker::Answers> BackupMaker::ask_all(const std::vector<NodeId>& nodes,
                                                  const CutRequest& request) {
    std::mutex mutex;
    std::condition_variable changed;
    std::size_t left = nodes.size();
    Answers answers;
    std::optional<Error> failure;
    for (const NodeId node : nodes) {
        context_.ask(node, request, [&, node](Result<std::string> answer) {
            // Notified under the lock: what it refers to may be gone right after.
            const std::lock_guard lock(mutex);
            if (answer.ok()) {
                answers.emplace(node, std::move(*answer));
            } else if (!failure) {
                failure = Error{answer.error().code, "node " + std::to_string(node.value()) + ": " +
                                                         answer.error().message};
            }
            --left;
            changed.notify_all();
        });
    }
    std::unique_lock lock(mutex);
    changed.wait(lock, [&left] { return left == 0; });
    if (failure) return *failure;
    return answers;
}

Result<std::map<GroupId, NodeId>> BackupMaker::cut(const std::vector<NodeId>& nodes,
                                                   uint64_t backup, uint32_t groups) {
    const auto held = ask_all(nodes, {CutRequest::Verb::Hold, backup, {}});
    if (!held.ok()) return held.error();
    const auto cuts = ask_all(nodes, {CutRequest::Verb::Cut, backup, {}});
    if (!cuts.ok()) return cuts.error();
    const auto released = ask_all(nodes, {CutRequest::Verb::Release, backup, {}});
    if (!released.ok()) return released.error();
    std::map<GroupId, NodeId> places;
    bool twice = false;
    for (const auto& [node, answer] : *cuts) {
        const auto read = decode_cut_groups(answer);
        if (!read.ok()) return read.error();
        for (const GroupId group : *read)
            twice = !places.emplace(group, node).second || twice;
    }
    // One that is led by two, one after the other, is on its way between them.
    if (!twice && places.size() == groups) return places;
    return Error{ErrorCode::Unavailable,
                 "cannot take the backup: a Raft group has no leader or is changing its leader"};
}

Status BackupMaker::make(const BackupHead& head,
                         const std::function<bool(std::string_view)>& sink) {
    const SystemClock clock;
    const auto began = clock.now();
    for (;;) {
        const uint64_t backup = new_token();
        const std::vector<NodeId> nodes = context_.nodes();
        const auto places = cut(nodes, backup, head.shards + kOtherGroups);
        const Status written =
            places.ok() ? write(head, *places, nodes, backup, sink) : Status(places.error());
        ask_all(nodes, {CutRequest::Verb::End, backup, {}})
            .ignore_because("who does not hear it forgets the backup by itself");
        if (places.ok()) return written;
        if (Error failure = places.error(); clock.now() - began >= patience_for(failure.code)) {
            if (failure.code == ErrorCode::Unavailable) {
                failure.message +=
                    "; if a majority of the nodes is lost, use `quoratectl backup salvage`: see "
                    "docs/disaster-recovery.md";
            }
            return failure;
        }
        std::this_thread::sleep_for(kTryAgain);
    }
}

Status BackupMaker::write(const BackupHead& head, const std::map<GroupId, NodeId>& places,
                          const std::vector<NodeId>& nodes, uint64_t backup,
                          const std::function<bool(std::string_view)>& sink) {
    const SystemClock clock;
    auto kept_at = clock.now();
    const Error ended{ErrorCode::Stale, "the backup was cancelled: the client stopped reading it"};
    BackupWriter writer;
    if (!sink(writer.begin(head))) return ended;
    for (const auto& [group, node] : places) {
        for (bool last = false; !last;) {
            // A node whose turn comes late would take the backup to be given up.
            if (clock.now() - kept_at > kKeepEvery) {
                ask_all(nodes, {CutRequest::Verb::Keep, backup, {}})
                    .ignore_because("who has forgotten its part says so when it is read");
                kept_at = clock.now();
            }
            const auto answers = ask_all({node}, {CutRequest::Verb::Read, backup, group});
            if (!answers.ok()) return answers.error();
            const auto part = decode_cut_part(answers->begin()->second);
            if (!part.ok()) return part.error();
            last = part->last;
            if (!sink(writer.part({group, last, part->bytes}))) return ended;
        }
    }
    return sink(writer.end()) ? Status() : Status(ended);
}

}  // namespace quorate::cluster
