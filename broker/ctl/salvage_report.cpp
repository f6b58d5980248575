#include "broker/ctl/salvage_report.h"

#include <algorithm>
#include <ctime>
#include <map>

#include <fmt/chrono.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

#include "broker/ctl/text.h"

namespace quorate::ctl {

Answer<SalvageReport> SalvageReport::parse(std::string_view line) {
    SalvageReport out;
    try {
        const Json json = Json::parse(line);
        for (const auto& [key, gaps] :
             {std::pair("missing", &out.missing_), std::pair("incomplete", &out.incomplete_)}) {
            for (const Json& each : json.at(key))
                gaps->push_back(
                    {each.at("group").get<std::string>(), each.at("reason").get<std::string>()});
        }
        json.at("damage").get_to(out.damage_);
        json.at("unconfirmed_entries").get_to(out.unconfirmed_);
        out.unreadable_ = json.value("unreadable_messages", uint64_t{0});
        json.at("users").get_to(out.users_);
        json.at("acl_lists").get_to(out.acl_lists_);
        json.at("sessions").get_to(out.sessions_);
        json.at("queued_messages").get_to(out.queued_);
        json.at("retained_messages").get_to(out.retained_);
        if (const auto written = json.at("written_s").get<std::time_t>(); written != 0)
            out.last_change_ = fmt::format("{:%Y-%m-%dT%H:%M:%SZ}", fmt::gmtime(written));
    } catch (const std::exception&) {
        return Refusal{ExitCode::Failure,
                       "cannot read the report of `quorate`; is it of the same version?"};
    }
    return out;
}

std::string SalvageReport::contents() const {
    return fmt::format("{}, {}, {}, {}, {}", counted(users_, "user"),
                       counted(acl_lists_, "ACL list"), counted(sessions_, "durable session"),
                       counted(queued_, "queued message"), counted(retained_, "retained message"));
}

std::vector<std::string> SalvageReport::warnings() const {
    std::vector<std::string> out = damage_;
    const auto add = [&out](const char* what, const std::vector<Gap>& gaps) {
        std::map<std::string, std::vector<std::string>> by_reason;
        for (const Gap& gap : gaps)
            by_reason[gap.reason].push_back(gap.group);
        for (const auto& [reason, groups] : by_reason)
            out.push_back(fmt::format("{}: {} ({})", what, fmt::join(groups, ", "), reason));
    };
    add("missing", missing_);
    add("incomplete", incomplete_);
    const auto metas = std::ranges::count(missing_, "meta", &Gap::group);
    if (metas > 0) {
        out.emplace_back(
            "the cluster's users, ACL lists and connectors are lost; create them again before "
            "clients connect");
    }
    if (std::ssize(missing_) > metas) {
        out.emplace_back(
            "missing shards are empty in the backup: their sessions, queues and retained messages "
            "are lost. If another node's disk survives, add it with --also");
    }
    out.push_back(fmt::format(
        "may be lost: messages and other changes that had not reached the disk when its node "
        "stopped{}, even if they were acknowledged",
        last_change_.empty() ? "" : " (last change " + last_change_ + ")"));
    out.emplace_back(
        "may be repeated: messages that were delivered shortly before that, also at QoS 2");
    out.emplace_back("next: restore the backup as docs/disaster-recovery.md describes");
    return out;
}

void SalvageReport::add_to(Json& json, Rows& rows) const {
    rows.rows.push_back({"salvaged", contents()});
    if (unreadable_ > 0) rows.rows.push_back({"unreadable", counted(unreadable_, "message")});
    rows.rows.push_back({"last change", last_change_.empty() ? "unknown" : last_change_});
    for (const auto& [key, gaps] :
         {std::pair("missing", &missing_), std::pair("incomplete", &incomplete_)}) {
        std::vector<std::string> names;
        json[key] = Json::array();
        for (const Gap& gap : *gaps) {
            names.push_back(gap.group);
            json[key].push_back({{"group", gap.group}, {"reason", gap.reason}});
        }
        rows.rows.push_back(
            {key, names.empty() ? "nothing" : fmt::format("{}", fmt::join(names, ", "))});
    }
    json.update({{"damage", damage_},
                 {"last_change", last_change_},
                 {"unconfirmed_entries", unconfirmed_},
                 {"unreadable_messages", unreadable_},
                 {"users", users_},
                 {"acl_lists", acl_lists_},
                 {"sessions", sessions_},
                 {"queued_messages", queued_},
                 {"retained_messages", retained_}});
}

}  // namespace quorate::ctl
