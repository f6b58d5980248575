// Turns what one request of an apply wants into the next parts of its stage, and into conflicts.
//
// Thread: the call's. Owner: the call. Errors: statuses for the caller.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <quorate/v1/apply.pb.h>

#include "broker/admin/admin_target.h"

namespace quorate::broker {

[[nodiscard]] std::optional<cluster::RecordKind> kind_named(std::string_view name);
// Gives it a new ID and no parts.
void begin_stage(uint64_t base, v1::Stage& stage);
// For an answer of `meta` to a part or to the switch.
[[nodiscard]] grpc::Status stage_status(const Result<cluster::MetaAnswer>& answer);
// Another apply or command has come between.
[[nodiscard]] grpc::Status stage_overtaken();

class StageBuilder {
  public:
    struct Wanted {
        cluster::RecordKind kind = cluster::RecordKind::User;
        std::string_view name;
        std::string_view stored;     // empty: there is none
        std::string_view text;       // empty: it is to be removed
        bool leaves = false;         // `text` only begins its removal, so nobody owns it any more
        std::string_view tenants{};  // see RecordChange
    };

    // It keeps `reply.stage` up to date, and adds the conflicts.
    StageBuilder(const AdminTarget& target, v1::ApplyReply& reply)
        : target_(target), list_(target.definitions.records()), reply_(reply) {}

    // Call it before add() for the same record.
    void require(cluster::RecordKind kind, std::string_view name, cluster::IfRevision if_revision);
    // For all kinds but connectors.
    void add(const Wanted& wanted);
    void add(const ConnectorSwitch::Entry& connector);
    // Forgets the owner's records of this kind that no longer exist, up to a bound.
    void forget_removed(cluster::RecordKind kind);
    [[nodiscard]] const std::vector<cluster::RecordChange>& changes() const {
        return list_.changes();
    }
    // Stores nothing once there is a conflict, and a dry run stores only in this node's memory.
    [[nodiscard]] grpc::Status send();
    [[nodiscard]] bool refused() const {
        return reply_.stage().conflicts() > 0 && !reply_.stage().options().force();
    }

  private:
    // Returns the writer that is to be stored.
    [[nodiscard]] std::string judge(const Wanted& wanted);
    void push(cluster::RecordChange change);

    const AdminTarget& target_;
    cluster::ChangeList list_;
    const cluster::Staging& staging_ = *list_.read().staging;
    v1::ApplyReply& reply_;
};

}  // namespace quorate::broker
