// Which tenants still lack the mark that level 18 gives them. Pure. Thread: any.
#pragma once

#include <algorithm>

#include "broker/tenants/tenant_table.h"

namespace quorate::broker {

// Nobody logs in to a tenant whose data is being deleted, so it needs none.
[[nodiscard]] inline bool awaits_mark(const mqtt::TenantRecord& record) {
    return record.access == mqtt::TenantAccess::Unmarked && !record.removing && !record.removed;
}

// `tenants` may be null.
[[nodiscard]] inline bool awaits_marks(const TenantTable* tenants) {
    return tenants != nullptr && !tenants->unmarked().empty();
}

}  // namespace quorate::broker
