// `user`: the users that the cluster keeps.
#include <sstream>
#include <utility>

#include <quorate/v1/admin.pb.h>

#include <fmt/format.h>

#include "broker/ctl/commands/commands.h"
#include "broker/ctl/files.h"

namespace quorate::ctl {
namespace {

constexpr std::size_t kUserFileBytesMax = std::size_t{256} << 20U;

Answer<ExitCode> list_users(AdminClient& client, const Request& request) {
    v1::UserListReply reply;
    if (auto refusal = client.call({"Admin.UserList"}, reply)) return *refusal;
    Rows out{{"NAME", "GROUPS"}, {}, {}, true};
    for (const v1::User& user : reply.users()) {
        out.names.push_back(user.name());
        out.rows.push_back({user.name(), user.groups().empty() && request.output.for_people()
                                             ? "-"
                                             : user.groups()});
    }
    return tell(request, reply, std::move(out));
}

// Every line, until one is refused.
Answer<ExitCode> put_users(AdminClient& client, const Request& request) {
    const Answer<std::string> text = read_input(request.file, kUserFileBytesMax);
    if (const auto* refusal = std::get_if<Refusal>(&text)) return *refusal;
    std::istringstream lines(std::get<std::string>(text));
    Progress progress(request, "");
    std::size_t number = 0;
    std::size_t done = 0;
    for (std::string line; std::getline(lines, line);) {
        ++number;
        if (line.ends_with('\r')) line.pop_back();
        if (line.empty() || line.starts_with('#')) continue;
        v1::UserPutRequest asked;
        asked.set_line(line);
        asked.set_dry_run(request.dry_run);
        v1::UserReply reply;
        if (auto refusal = client.call({"Admin.UserPut"}, asked, reply))
            return Refusal{refusal->code, fmt::format("line {}: {}", number, refusal->text)};
        progress.update(counted(++done, "user") + " processed");
    }
    if (done > 0) return ExitCode::Ok;
    return Refusal{ExitCode::Usage,
                   "the input has no users; expected lines such as name:HASH, from `quorate "
                   "--hash-password NAME`"};
}

Answer<ExitCode> remove_user(AdminClient& client, const Request& request) {
    v1::UserRemoveRequest asked;
    asked.set_name(request.name);
    asked.set_dry_run(request.dry_run);
    v1::UserReply reply;
    if (auto refusal = client.call({"Admin.UserRemove"}, asked, reply)) return *refusal;
    return ExitCode::Ok;
}

}  // namespace

void add_user_commands(CommandTable& table) {
    table.add_group("user",
                    "Manage the cluster's MQTT users. The nodes need auth.cluster_users: true.");
    table.add("user list", list_users, "List the users and their groups.", "");
    table.add(
        "user put", put_users,
        "Add or update users. Reads lines as `quorate --hash-password` and mosquitto_passwd write "
        "them. The nodes need auth.cluster_users: true.",
        "quorate --hash-password alice <password.txt | quoratectl user put\n-f users.txt --dry-run",
        Flag{"-f,--file", &table.to.file, "FILE", "The password file (default: -, standard input)",
             check_not_empty},
        table.dry_run);
    table.add("user remove", remove_user, "Remove a user and disconnect its clients.", "alice",
              Flag{"NAME", &table.to.name, "", "User name"}, table.dry_run);
}

}  // namespace quorate::ctl
