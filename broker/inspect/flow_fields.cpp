#include "broker/inspect/flow_fields.h"

namespace quorate::broker {

const char* policy_name(cluster::QueuePolicy policy) {
    switch (policy) {
        case cluster::QueuePolicy::DropOldest:
            return "drop_oldest";
        case cluster::QueuePolicy::DropNewest:
            return "drop_newest";
        case cluster::QueuePolicy::Reject:
            return "reject";
        case cluster::QueuePolicy::Pace:
            break;
    }
    return "pace";
}

const char* policy_name(QueueFull policy) {
    switch (policy) {
        case QueueFull::DropOldest:
            return "drop_oldest";
        case QueueFull::DropNewest:
            return "drop_newest";
        case QueueFull::Disconnect:
            return "disconnect";
        case QueueFull::Reject:
            return "reject";
        case QueueFull::Pace:
            break;
    }
    return "pace";
}

}  // namespace quorate::broker
