#include "broker/ctl/rights_output.h"

#include <cstdio>

#include <quorate/v1/admin.pb.h>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

#include "broker/ctl/progress.h"
#include "broker/ctl/replies.h"
#include "broker/ctl/text.h"

namespace quorate::ctl {

void tell_opened(const std::string& what) {
    clear_progress();
    std::fputs(("opens: " + escaped(what) + "\n").c_str(), stderr);
}

std::string opened_tenant(const std::string& name) {
    return fmt::format("all that no rule denies inside tenant {}, for its clients", name);
}

void tell_changed_rights(const Request& request, const v1::AclReply& reply, bool in_output) {
    constexpr int kClientsToldMax = 100;
    int told = 0;
    for (const v1::ChangedRights& each : reply.rights()) {
        if (request.output.whole() && in_output) break;
        if (++told > kClientsToldMax && !request.output.whole()) {
            remark("further clients are left out; -o json lists the first 1,000");
            break;
        }
        const std::string who =
            each.client_id() + (each.user().empty() ? "" : " of user " + each.user());
        if (!each.gains().empty())
            remark(fmt::format("client {} would gain: {}", who, fmt::join(each.gains(), ", ")));
        if (!each.loses().empty())
            remark(fmt::format("client {} would lose: {}", who, fmt::join(each.loses(), ", ")));
    }
    remark(fmt::format(
        "{}{} would gain rights, and {} would lose some", reply.counted_all() ? "" : "at least ",
        counted(reply.clients_gaining(), "connected client"), reply.clients_losing()));
}

Json changed_rights_json(const v1::AclReply& reply) {
    Json all = Json::array();
    for (const v1::ChangedRights& each : reply.rights()) {
        all.push_back({{"client_id", each.client_id()},
                       {"user", each.user()},
                       {"gains", std::vector(each.gains().begin(), each.gains().end())},
                       {"loses", std::vector(each.loses().begin(), each.loses().end())}});
    }
    return all;
}

}  // namespace quorate::ctl
