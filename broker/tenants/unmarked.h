// Whether some tenants still lack the mark that level 18 gives them. Pure. Thread: any.
#pragma once

#include "broker/tenants/tenant_table.h"

namespace quorate::broker {

// `tenants` may be null.
[[nodiscard]] inline bool awaits_marks(const TenantTable* tenants) {
    return tenants != nullptr && !tenants->unmarked().empty();
}

}  // namespace quorate::broker
