#include "broker/ctl/selection.h"

#include <quorate/v1/admin.pb.h>
#include <quorate/v1/shards.pb.h>

#include "cluster/meta/features.h"
#include "proto/mqtt/topic.h"

namespace quorate::ctl {

// An empty value, as of a variable that is not set, would select everything.
std::vector<Flag> around_selection(Request& to, const char* since, std::vector<Flag> first,
                                   const std::vector<Flag>& last) {
    const auto check_filter = [](const std::string& text) -> const char* {
        return mqtt::valid_topic_filter(text) ? nullptr : "a topic filter";
    };
    first.push_back({"--topic", &to.only.topic, "FILTER", "Only topics that match", check_filter});
    first.push_back({"--since", &to.only.since, "TIME",
                     std::string(since) + ": RFC 3339, or a duration before now such as 12h",
                     check_not_empty});
    first.push_back({"--until", &to.only.until, "TIME", "And before this time", check_not_empty});
    first.insert(first.end(), last.begin(), last.end());
    return first;
}

std::optional<Refusal> send_selection(AdminClient& client, const Request& request,
                                      v1::MessageSelection& out) {
    if (request.only.empty()) return std::nullopt;
    out.set_topic(request.only.topic);
    out.set_since(request.only.since);
    out.set_until(request.only.until);
    return check_selecting_server(client);
}

std::optional<Refusal> check_selecting_server(AdminClient& client) {
    v1::ClusterStatusReply status;
    if (auto refusal = client.call({"Admin.ClusterStatus"}, status)) return refusal;
    if (cluster::allows(status.feature_level(), cluster::Feature::KeptMessages))
        return std::nullopt;
    return Refusal{ExitCode::Conflict,
                   "selecting messages requires feature level 18; finish the upgrade first"};
}

}  // namespace quorate::ctl
