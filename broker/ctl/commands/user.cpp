// `user`: the users that the cluster keeps.
#include <utility>

#include <quorate/v1/admin.pb.h>

#include <fmt/format.h>

#include "broker/ctl/commands/commands.h"
#include "broker/ctl/files.h"
#include "proto/base/user_line.h"
#include "proto/mqtt/utf8.h"

namespace quorate::ctl {
namespace {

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

std::optional<Refusal> put_user(AdminClient& client, const Request& request, const TextLine& line) {
    const std::optional<UserLine> user = split_user_line(line);
    if (!user) return Refusal{ExitCode::Usage, "expected name:HASH or name:HASH:group,group"};
    if (!mqtt::valid_utf8(user->name) || !mqtt::valid_utf8(user->entry))
        return Refusal{ExitCode::Usage, "the line is not UTF-8; save the file as UTF-8"};
    if (trim_blanks(user->name) != user->name)
        remark(line.error("warning: the spaces around the user name are part of it").message);
    v1::UserPutRequest asked;
    asked.set_line(user->name + ":" + user->entry);
    asked.set_dry_run(request.dry_run);
    v1::UserReply reply;
    return client.call({"Admin.UserPut"}, asked, reply);
}

// Every line, until one is refused.
Answer<ExitCode> put_users(AdminClient& client, const Request& request) {
    const Answer<std::string> bytes = read_input(request.file, kPasswordFileBytesMax);
    if (const auto* refusal = std::get_if<Refusal>(&bytes)) return *refusal;
    const std::string file = input_name(request.file);
    Progress progress(request, "");
    std::size_t done = 0;
    std::optional<Refusal> refused;
    const Status read =
        for_each_line(std::get<std::string>(bytes), file, [&](const TextLine& line) {
            refused = put_user(client, request, line);
            if (refused) return Status(line.error(refused->text));
            progress.update(counted(++done, "user") + " processed");
            return Status();
        });
    if (!read.ok()) return Refusal{refused ? refused->code : ExitCode::Usage, read.error().message};
    if (done > 0) return ExitCode::Ok;
    return Refusal{ExitCode::Usage,
                   "the input has no users; expected lines such as name:HASH, from `quorate "
                   "--hash-password NAME`"};
}

Answer<ExitCode> set_user_groups(AdminClient& client, const Request& request) {
    v1::UserPutRequest asked;
    asked.set_name(request.name);
    asked.set_groups(request.value);
    asked.set_dry_run(request.dry_run);
    v1::UserReply reply;
    if (auto refusal = client.call({"Admin.UserPut"}, asked, reply)) return *refusal;
    return ExitCode::Ok;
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
    table.add("user set-groups", set_user_groups,
              "Replace the groups of a user, and keep the password.",
              "alice operators,plant-7\nalice ''",
              Flag{"NAME", &table.to.name, "", "User name", check_not_empty},
              Flag{"GROUPS", &table.to.value, "", "Group names separated by commas; '' for none"},
              table.dry_run);
    table.add("user remove", remove_user, "Remove a user and disconnect its clients.", "alice",
              Flag{"NAME", &table.to.name, "", "User name"}, table.dry_run);
}

}  // namespace quorate::ctl
