#include "broker/admin/admin_target.h"

#include <grpcpp/support/status.h>

#include "broker/admin/admin_answers.h"
#include "broker/admin/apply/ownership.h"

namespace quorate::broker {

std::string owner_of(const cluster::BrokerRecords& records, cluster::RecordKind kind,
                     std::string_view name) {
    return std::string(read_writer(records.staging->writer_of(kind, name)).owner);
}

grpc::Status DefinitionTarget::write(bool dry_run,
                                     const std::function<grpc::Status(cluster::ChangeList&)>& plan,
                                     cluster::NewRevisions* revisions) {
    grpc::Status planned;
    auto made = change(
        [&](cluster::ChangeList& list) {
            planned = plan(list);
            return planned.ok() ? Status() : Error{};
        },
        dry_run ? cluster::ChangeMode::DryRun : cluster::ChangeMode::Wait);
    if (!made.ok()) return made.error().message.empty() ? planned : change_status(made.error());
    if (revisions != nullptr) *revisions = std::move(made).value();
    return grpc::Status::OK;
}

grpc::Status DefinitionTarget::require(bool dry_run, cluster::RecordKind table,
                                       std::string_view key, cluster::IfRevision if_revision) {
    return write(dry_run, [&](cluster::ChangeList& list) {
        list.require(table, key, if_revision);
        return grpc::Status::OK;
    });
}

}  // namespace quorate::broker
