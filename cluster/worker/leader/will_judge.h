// The simulator includes this path.
#pragma once

#include "cluster/worker/services/will_judge.h"
