// Every method of the admin API, a row each. The gate, the metrics and the console read it.
//
// Thread: any; constants.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "broker/admin/admin_access.h"

namespace quorate::broker {

struct AdminMethod {
    enum class Exposure : uint8_t { ApiOnly, Console };
    enum class Duration : uint8_t {
        Quick,
        Slow,  // up to a minute
        Live,  // a stream without a deadline, which is not timed
    };

    std::string_view name;  // SERVICE/METHOD
    AdminRole role;         // the least; a request may need more
    std::string_view act;   // in the log and the audit log; empty: it only looks
    Exposure exposure;
    Duration duration = Duration::Quick;
};

[[nodiscard]] std::span<const AdminMethod> admin_methods();
// Null: there is none.
[[nodiscard]] const AdminMethod* find_admin_method(std::string_view name);

}  // namespace quorate::broker
