// The tenants, which `meta` keeps parsed and indexed.
#pragma once

#include "cluster/meta/tenant_table.h"
