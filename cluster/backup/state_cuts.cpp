#include "cluster/backup/state_cuts.h"

#include <utility>

#include "proto/base/bytes.h"

namespace quorate::cluster {
namespace {

constexpr uint8_t kVersion = 1;
constexpr std::chrono::seconds kWatchEvery{1};

Error not_understood() {
    return {ErrorCode::Corrupt, "malformed backup message from another node"};
}

Error over() {
    return {ErrorCode::Unavailable,
            "timed out while the shards were paused for the backup; try again"};
}

}  // namespace

std::string encode(const CutRequest& request) {
    std::string bytes;
    RecordWriter out(bytes);
    out.u8(kVersion);
    out.u8(static_cast<uint8_t>(request.verb));
    out.u64(request.backup);
    out.id(request.group);
    return bytes;
}

Result<CutRequest> decode_cut_request(std::string_view bytes) {
    RecordReader in(bytes);
    const uint8_t version = in.u8();
    const uint8_t verb = in.u8();
    CutRequest request;
    request.verb = static_cast<CutRequest::Verb>(verb);
    request.backup = in.u64();
    request.group = in.id<GroupId>();
    const bool known = verb <= static_cast<uint8_t>(CutRequest::Verb::Keep) && request.backup != 0;
    if (version == kVersion && known && in.finished()) return request;
    return not_understood();
}

Result<std::vector<GroupId>> decode_cut_groups(std::string_view bytes) {
    RecordReader in(bytes);
    std::vector<GroupId> groups;
    while (!in.rest().empty())
        groups.push_back(in.id<GroupId>());
    if (in.failed()) return not_understood();
    return groups;
}

Result<CutPart> decode_cut_part(std::string_view bytes) {
    RecordReader in(bytes);
    const uint8_t last = in.u8();
    if (in.failed() || last > 1) return not_understood();
    return CutPart{last == 1, in.rest()};
}

void StateCuts::ask(const CutRequest& request, Reply reply) {
    switch (request.verb) {
        case CutRequest::Verb::Hold:
            return hold(request.backup, std::move(reply));
        case CutRequest::Verb::Cut:
            return cut(request.backup, std::move(reply));
        case CutRequest::Verb::Release:
            return release(request.backup, reply);
        case CutRequest::Verb::Read:
            return read(request.backup, request.group, std::move(reply));
        case CutRequest::Verb::End:
            end(request.backup);
            return reply(std::string());
        case CutRequest::Verb::Keep:
            keep(request.backup);
            return reply(std::string());
    }
}

void StateCuts::hold(uint64_t backup, Reply reply) {
    bool free = false;
    {
        const std::lock_guard lock(mutex_);
        free = backup_ == 0;
        if (free) {
            backup_ = backup;
            holding_ = true;
            held_at_ = used_at_ = clock_.now();
            reply_ = std::move(reply);
            waits_for_ = host_.workers();
        }
    }
    if (!free) return reply(Error{ErrorCode::AlreadyExists, "another backup is in progress"});
    for (uint16_t w = 0; w < host_.workers(); ++w) {
        const WorkerId worker(w);
        host_.worker(worker).post_reserved([this, worker, backup] {
            hold_(worker, true);
            done(backup);
        });
    }
    host_.worker(WorkerId(0)).post_reserved([this, backup] { watch(backup); });
}

// For whoever asked and vanished.
void StateCuts::watch(uint64_t backup) {
    bool idle = false;
    {
        const std::lock_guard lock(mutex_);
        if (backup_ != backup) return;
        const Time now = clock_.now();
        if (holding_ && now - held_at_ > kHoldMax) let_go();
        idle = now - used_at_ > kIdleMax;
    }
    if (idle) return end(backup);
    const auto timer =
        host_.worker(WorkerId(0)).call_later(kWatchEvery, [this, backup] { watch(backup); });
    if (!timer.ok()) end(backup);
}

void StateCuts::let_go() {
    holding_ = false;
    for (uint16_t w = 0; w < host_.workers(); ++w) {
        const WorkerId worker(w);
        host_.worker(worker).post_reserved([this, worker] { hold_(worker, false); });
    }
}

void StateCuts::cut(uint64_t backup, Reply reply) {
    bool held = false;
    {
        const std::lock_guard lock(mutex_);
        held = backup_ == backup && holding_ && !reply_;
        if (held) {
            used_at_ = clock_.now();
            reply_ = std::move(reply);
            waits_for_ = host_.workers();
        }
    }
    if (!held) return reply(over());
    for (uint16_t w = 0; w < host_.workers(); ++w) {
        const WorkerId worker(w);
        host_.worker(worker).post_reserved([this, worker, backup] { cut_on(worker, backup); });
    }
}

void StateCuts::cut_on(WorkerId worker, uint64_t backup) {
    host_.worker(worker).runner().for_each([this, backup](Group& group) {
        if (!group.leading()) return;
        {
            const std::lock_guard lock(mutex_);
            ++waits_for_;
        }
        const GroupId id = group.id();
        // What the machine holds is in the store only when this turn is over.
        const Status asked = group.read([this, id, backup](bool confirmed) {
            host_.worker_of(id).post_reserved(
                [this, id, backup, confirmed] { take(id, backup, confirmed); });
        });
        if (!asked.ok()) done(backup);
    });
    done(backup);
}

void StateCuts::take(GroupId id, uint64_t backup, bool confirmed) {
    Group* group = host_.group(id);
    if (confirmed && group != nullptr && group->leading()) {
        auto reader = std::make_unique<SnapshotReader>(group->state(), group->pause_notifier());
        const std::lock_guard lock(mutex_);
        if (backup_ == backup && holding_) readers_[id] = std::move(reader);
    }
    done(backup);
}

void StateCuts::done(uint64_t backup) {
    Reply reply;
    std::string groups;
    {
        const std::lock_guard lock(mutex_);
        if (backup_ != backup || waits_for_ == 0 || --waits_for_ > 0) return;
        reply = std::exchange(reply_, nullptr);
        RecordWriter out(groups);
        for (const auto& [id, reader] : readers_)
            out.id(id);
    }
    if (reply) reply(std::move(groups));
}

void StateCuts::release(uint64_t backup, const Reply& reply) {
    bool held = false;
    {
        const std::lock_guard lock(mutex_);
        held = backup_ == backup && holding_;
        if (held) let_go();
    }
    reply(held ? Result<std::string>(std::string()) : Result<std::string>(over()));
}

void StateCuts::read(uint64_t backup, GroupId group, Reply reply) {
    std::unique_ptr<SnapshotReader> reader;
    {
        const std::lock_guard lock(mutex_);
        if (backup_ == backup) {
            if (auto found = readers_.extract(group)) reader = std::move(found.mapped());
            used_at_ = clock_.now();
        }
    }
    if (reader == nullptr) {
        return reply(Error{ErrorCode::NotFound,
                           "the snapshot for this backup has expired; start the backup again"});
    }
    host_.worker_of(group).post_reserved(
        [this, backup, group, held = std::move(reader), answer = std::move(reply)]() mutable {
            const auto bytes = held->next(kPartBytes);
            if (!bytes.ok()) return answer(bytes.error());
            std::string out;
            RecordWriter writer(out);
            writer.u8(held->done() ? 1 : 0);
            writer.raw(bytes->text());
            {
                const std::lock_guard lock(mutex_);
                if (backup_ == backup && !held->done()) readers_[group] = std::move(held);
            }
            answer(std::move(out));
        });
}

void StateCuts::keep(uint64_t backup) {
    const std::lock_guard lock(mutex_);
    if (backup_ == backup) used_at_ = clock_.now();
}

void StateCuts::end(uint64_t backup) {
    Reply unanswered;
    {
        const std::lock_guard lock(mutex_);
        if (backup_ != backup) return;
        if (holding_) let_go();
        unanswered = forget();
    }
    if (unanswered) unanswered(over());
}

StateCuts::Reply StateCuts::forget() {
    readers_.clear();
    backup_ = 0;
    waits_for_ = 0;
    return std::exchange(reply_, nullptr);
}

void StateCuts::stop() {
    Reply unanswered;
    {
        const std::lock_guard lock(mutex_);
        unanswered = forget();
    }
    if (unanswered) unanswered(Error{ErrorCode::Unavailable, "the node is shutting down"});
}

}  // namespace quorate::cluster
