#include "broker/admin/admin_target.h"

#include "broker/admin/apply/ownership.h"

namespace quorate::broker {

std::string DefinitionTarget::owner_of(cluster::RecordKind kind, std::string_view name) const {
    return std::string(read_writer(records().staging->writer_of(kind, name)).owner);
}

}  // namespace quorate::broker
