// The simulator includes this path.
#pragma once

#include "cluster/worker/budget_enforcer.h"
