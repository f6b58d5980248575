// The broker's names for the tenants, which `meta` keeps parsed and indexed.
#pragma once

#include "cluster/meta/tenant_table.h"

namespace quorate::broker {

using cluster::Tenant;
using cluster::TenantTable;

}  // namespace quorate::broker
