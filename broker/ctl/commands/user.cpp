// `user`: the users that the cluster keeps.
#include <algorithm>
#include <filesystem>
#include <map>
#include <set>
#include <span>
#include <utility>

#include <quorate/v1/admin.pb.h>
#include <quorate/v1/nodes.pb.h>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

#include "broker/config/mosquitto/dynamic_security.h"
#include "broker/ctl/acl_context.h"
#include "broker/ctl/commands/commands.h"
#include "broker/ctl/definitions/users.h"
#include "broker/ctl/files.h"
#include "broker/ctl/rights_output.h"
#include "broker/ctl/text.h"
#include "broker/ctl/user_removal.h"
#include "proto/base/ascii.h"
#include "proto/base/password_input.h"
#include "proto/base/text.h"
#include "proto/base/user_line.h"
#include "proto/mqtt/utf8.h"

namespace quorate::ctl {
namespace {

Answer<ExitCode> list_users(bool removed, AdminClient& client, const Request& request) {
    v1::UserListReply reply;
    v1::UserListRequest asked;
    asked.set_text(request.value);
    asked.set_tenant(request.tenant.name);
    reply.set_next(request.clients.after);
    uint32_t left = request.clients.limit != 0 ? request.clients.limit : UINT32_MAX;
    do {
        asked.set_after(reply.next());
        asked.set_limit(std::min(left, kUsersPerPage));
        left -= asked.limit();
        v1::UserListReply page;
        if (auto refusal =
                client.call({removed ? "Admin.RemovedUserList" : "Admin.UserList"}, asked, page))
            return *refusal;
        reply.MergeFrom(page);
        reply.set_next(page.next());
    } while (left > 0 && !reply.next().empty());
    if (!reply.next().empty() && !request.output.whole())
        remark("there are more entries; continue with --after " + reply.next());
    Rows out{{"NAME", "GROUPS"}, {}, {}, true};
    const bool people = request.output.for_people();
    const bool passwords = people && std::ranges::any_of(reply.users(), &v1::User::no_password);
    const bool owners = people && std::ranges::any_of(reply.users(), [](const v1::User& user) {
                            return !user.owner().empty();
                        });
    if (passwords) out.titles.emplace_back("PASSWORD");
    if (owners) out.titles.emplace_back("OWNER");
    if (removed) out.titles.emplace_back("REMOVED FROM");
    for (const v1::User& user : reply.users()) {
        out.names.push_back(user.name());
        out.rows.push_back({user.name(), user.groups().empty() && people ? "-" : user.groups()});
        if (passwords) out.rows.back().emplace_back(user.no_password() ? "no" : "yes");
        if (owners) out.rows.back().push_back(user.owner().empty() ? "-" : user.owner());
        if (removed) out.rows.back().emplace_back(user.from_file() ? "file" : "cluster");
    }
    return tell(request, reply, std::move(out));
}

std::vector<std::string_view> group_names(std::string_view groups) {
    std::vector<std::string_view> names;
    while (!groups.empty()) {
        const std::string_view name = groups.substr(0, groups.find(','));
        groups.remove_prefix(std::min(name.size() + 1, groups.size()));
        if (!trim_blanks(name).empty()) names.push_back(trim_blanks(name));
    }
    return names;
}

void warn_of_removed_groups(const Request& request, const Definition& user) {
    const std::vector<std::string_view> kept = group_names(groups_of_entry(user.text));
    std::vector<std::string_view> removed = group_names(user.before);
    std::erase_if(removed, [&](std::string_view name) {
        return std::ranges::count(kept, name) > 0 || name.starts_with(kTenantGroup);
    });
    if (removed.empty()) return;
    const std::string warning =
        fmt::format("warning: user \"{}\" {} removed from the {} {}", user.name,
                    request.dry_run ? "would be" : "was", removed.size() == 1 ? "group" : "groups",
                    fmt::join(removed, ","));
    if (user.line == 0) return remark(warning);
    remark(user.error(warning).message +
           "; `quoratectl user set-password` changes a password and keeps the groups");
}

struct PutFlags {
    bool no_password = false;
    std::string groups;
    std::vector<std::string> logins;
};

// For a request that gives an existing user other groups.
void foretell_groups(AdminClient& client, const Request& request, const std::string& groups) {
    v1::UserShowRequest asked;
    asked.set_name(request.name);
    v1::User before;
    if (!request.dry_run || client.call({"Admin.UserShow"}, asked, before)) return;
    const std::string given = fmt::to_string(fmt::join(group_names(groups), ","));
    const Definition user{.name = request.name,
                          .text = "!:" + keeping_client_ids(given, before.groups()),
                          .before = before.groups()};
    foretell_rights(client, request, std::span(&user, 1));
}

Answer<ExitCode> put_without_password(const PutFlags& flags, AdminClient& client,
                                      const Request& request) {
    v1::UserShowRequest shown;
    shown.set_name(request.name);
    v1::User before;
    if (auto refusal = client.call({"Admin.UserShow"}, shown, before);
        refusal && refusal->code != ExitCode::NotFound)
        return *refusal;
    std::string groups = groups_in_tenant(flags.groups, request.tenant.name);
    for (const std::string& method : flags.logins)
        groups.append(groups.empty() ? "" : ",").append(kLoginGroup).append(method);
    v1::UserPutRequest asked;
    asked.set_name(request.name);
    asked.set_no_password(true);
    asked.set_groups(keeping_client_ids(groups, before.groups()));
    set_write_flags(request, asked);
    v1::UserReply reply;
    if (auto refusal = client.call({"Admin.UserPut"}, asked, reply)) return *refusal;
    tell_opens(reply.opens());
    foretell_groups(client, request, asked.groups());
    if (!before.name().empty() && !before.no_password())
        remark(fmt::format("warning: the password of user \"{}\" {} removed", request.name,
                           request.dry_run ? "would be" : "was"));
    warn_of_removed_groups(
        request, {.name = request.name, .text = "!:" + asked.groups(), .before = before.groups()});
    return ExitCode::Ok;
}

Answer<ExitCode> put_users(const PutFlags& flags, AdminClient& client, const Request& request) {
    if (flags.no_password && !request.name.empty() && request.file.empty())
        return put_without_password(flags, client, request);
    if (flags.no_password || !request.name.empty() || !flags.groups.empty() ||
        !flags.logins.empty())
        return Refusal{ExitCode::Usage,
                       "expected either lines from -f FILE or standard input, or NAME with "
                       "--no-password; --groups and --login belong to the latter"};
    const Answer<std::string> bytes = read_input(request.file, kUsers.file_bytes_max);
    if (const auto* refusal = std::get_if<Refusal>(&bytes)) return *refusal;
    const std::string file = input_name(request.file);
    if (broker::mosquitto_conf::is_dynamic_security(std::get<std::string>(bytes)))
        return Refusal{ExitCode::Usage,
                       file +
                           " is a file of mosquitto's dynamic security; `quoratectl apply -f FILE` "
                           "imports its users with their rights"};
    Definitions users;
    const Status read = read_user_lines(std::get<std::string>(bytes), file, users);
    if (!read.ok()) return Refusal{ExitCode::Usage, read.error().message};
    for (Definition& user : users)
        user.text = entry_in_tenant(user.text, request.tenant.name);
    // Neighbours share the work of a batch. The last line of a name still counts.
    if (users.size() > kUsersPerPage) std::ranges::stable_sort(users, {}, &Definition::name);
    if (auto refusal =
            import_users(client, request, users,
                         request.dry_run ? ImportStep::Check : ImportStep::CheckAndStore))
        return *refusal;
    for (const Definition& user : users)
        warn_of_removed_groups(request, user);
    foretell_rights(client, request, users);
    if (!users.empty()) return ExitCode::Ok;
    return Refusal{ExitCode::Usage,
                   "the input has no users; expected lines such as name:HASH, from `quorate "
                   "--hash-password NAME`"};
}

struct GenerateFlags {
    std::string groups;
    std::string hashes;
    bool replace = false;
};

// `rows` gets each name with its secret.
Status read_device_names(std::string_view bytes, std::string_view file, const std::string& groups,
                         Definitions& users, Rows& rows) {
    std::set<std::string> seen;
    return for_each_line(bytes, file, [&](const TextLine& line) -> Status {
        const std::string name(line.text);
        if (!mqtt::valid_utf8(name) || !is_printable_name(name, name.size()) ||
            name.find_first_of(":,;\"") != name.npos || name.find(" #") != name.npos)
            return line.error(
                "expected one user name in UTF-8, without colons, commas, semicolons, quotes or a "
                "comment");
        if (!seen.insert(name).second) return line.error("the name is listed twice");
        GeneratedSecret made = generate_secret();
        rows.rows.push_back({name, std::move(made.secret)});
        return add_definition(kUsers,
                              {name, groups.empty() ? made.hash : made.hash + ":" + groups, file,
                               static_cast<uint32_t>(line.number)},
                              users);
    });
}

// Of lines that may mean something other than they say. `users` are in the order of the file.
void warn_of_doubtful_lines(std::string_view text, std::string_view file,
                            const Definitions& users) {
    const auto lacks_digit = [](const Definition& user) {
        return user.name.find_first_of("0123456789") == std::string::npos;
    };
    // The title of a column is a usual word, or the only name without a digit.
    std::string title = lower_case(users[0].name);
    std::erase_if(title, [](char c) { return c == ' ' || c == '_' || c == '-'; });
    if (std::ranges::count(split("client clientid device deviceid devicename devices id imei name "
                                 "names serial user username users",
                                 ' '),
                           title) > 0 ||
        (users.size() > 2 && lacks_digit(users[0]) &&
         std::ranges::count_if(users, lacks_digit) == 1))
        remark(
            fmt::format("{}:{}: warning: \"{}\" looks like a header, but is taken as a user name",
                        file, users[0].line, users[0].name));
    for (std::size_t number = 1; !text.empty(); ++number) {
        const std::string_view line = trim_blanks(take_line(text));
        if (line.starts_with('#') && line.find_first_not_of("# \t", 1) == 1)
            remark(
                fmt::format("{}:{}: warning: \"{:.64}\" is skipped as a comment; a user name "
                            "cannot begin with #",
                            file, number, line));
    }
}

std::string rotated_entry(const GenerateFlags& flags, const Definition& user,
                          std::string_view before) {
    const std::string& entry = user.text;
    const std::string_view tenant = tenant_of_groups(groups_of_entry(entry));
    const std::string groups = groups_in_tenant(
        flags.groups.empty() ? std::string(before) : keeping_client_ids(flags.groups, before),
        tenant);
    return entry.substr(0, entry.find(':')) + (groups.empty() ? "" : ":" + groups);
}

// The password file with the new hashes of `users`. Other lines stay, and new users go to its end.
Result<std::string> with_new_hashes(const GenerateFlags& flags, const Definitions& users) {
    const Result<std::string> bytes = read_file_bytes(flags.hashes, kUsers.file_bytes_max);
    const Result<std::string> text = bytes ? decode_text(*bytes, flags.hashes) : bytes;
    if (!text) return text.error();
    const char* const end = bytes->find("\r\n") == std::string::npos ? "\n" : "\r\n";
    std::string out;
    std::set<std::string> present;
    std::string_view rest = *text;
    for (std::size_t number = 1; !rest.empty(); ++number) {
        std::string_view kept = take_line(rest);
        const TextLine line{flags.hashes, number, kept};
        if (!trim_blanks(kept).empty() && !trim_blanks(kept).starts_with('#')) {
            const UserLine old = split_user_line(line).value_or(UserLine());
            if (old.entry.empty() || kept.starts_with("{\""))
                return line.error("expected name:HASH or name:HASH:group,group");
            const auto user = std::ranges::lower_bound(users, old.name, {}, &Definition::name);
            if (user != users.end() && user->name == old.name) {
                out += *present.insert(old.name).first + ":" +
                       rotated_entry(flags, *user, groups_of_entry(old.entry));
                kept.remove_prefix(std::min({kept.find(" #"), kept.find("\t#"), kept.size()}));
            }
        }
        out.append(kept).append(end);
    }
    for (const Definition& user : users) {
        if (!present.contains(user.name)) out += user.name + ":" + user.text + end;
    }
    return out;
}

std::optional<Refusal> write_hashes(const std::string& file, const Definitions& users) {
    const InputFile out(std::fopen(file.c_str(), "wxe"), std::fclose);
    if (out == nullptr) return file_error(file);
    for (const Definition& user : users)
        std::fputs((user.name + ":" + user.text + "\n").c_str(), out.get());
    if (std::fflush(out.get()) != 0 || std::ferror(out.get()) != 0) return file_error(file);
    return std::nullopt;
}

Answer<ExitCode> generate_users(const GenerateFlags& flags, AdminClient& client,
                                const Request& request) {
    if (request.quiet || request.output == OutputForm::Name)
        return Refusal{ExitCode::Usage,
                       "the secrets are shown only once, so --quiet and -o name would lose them"};
    if (request.if_revision && !flags.hashes.empty())
        return Refusal{ExitCode::Usage, "--hashes stores nothing, so it takes no --if-revision"};
    const Answer<std::string> bytes = read_input(request.file, kUsers.file_bytes_max);
    if (const auto* refusal = std::get_if<Refusal>(&bytes)) return *refusal;
    const std::string file = input_name(request.file);
    Definitions users;
    Rows rows{{"NAME", "SECRET"}, {}, {}};
    const Status read =
        read_device_names(std::get<std::string>(bytes), file, flags.groups, users, rows);
    if (!read.ok()) return Refusal{ExitCode::Usage, read.error().message};
    if (users.empty())
        return Refusal{ExitCode::Usage, "the input has no names; expected one on each line"};
    if (const Result<std::string> text = decode_text(std::get<std::string>(bytes), file))
        warn_of_doubtful_lines(*text, file, users);
    for (Definition& user : users)
        user.text = entry_in_tenant(user.text, request.tenant.name);
    std::ranges::sort(users, {}, &Definition::name);
    const bool stores = flags.hashes.empty();
    if (auto refusal =
            stores ? import_users(client, request, users, ImportStep::Check) : std::nullopt)
        return *refusal;
    for (Definition& user : users) {
        if (user.change == "updated" && !flags.replace)
            return Refusal{ExitCode::Conflict,
                           fmt::format("{}:{}: user \"{}\" exists; --replace gives it a new secret",
                                       file, user.line, user.name)};
        user.text = rotated_entry(flags, user, user.before);
    }
    std::error_code unknown;
    const bool edits = flags.replace && std::filesystem::is_regular_file(flags.hashes, unknown);
    const UniqueFd lock = edits ? lock_directory_of(flags.hashes) : UniqueFd();
    const Result<std::string> edited = edits ? with_new_hashes(flags, users) : std::string();
    if (!edited) return Refusal{ExitCode::Usage, edited.error().message};
    if (auto refusal = stores ? std::nullopt : check_writable(flags.hashes, edits)) return *refusal;
    if (stores) foretell_rights(client, request, users);
    if (request.dry_run) return ExitCode::Ok;
    if (auto refusal = stores || edits ? std::nullopt : write_hashes(flags.hashes, users))
        return *refusal;
    Json json;
    for (std::size_t at = 0; request.output.whole() && at < rows.rows.size(); ++at)
        json["users"].push_back({{"name", rows.rows[at][0]}, {"secret", rows.rows[at][1]}});
    // First, so that no secret is in force that nobody knows.
    if (tell_json(request, json, std::move(rows)) != ExitCode::Ok)
        return Refusal{ExitCode::Failure, "cannot write the secrets; no user was changed"};
    auto refusal = stores ? import_users(client, request, users, ImportStep::Store) : std::nullopt;
    if (edits) refusal = replace_content(flags.hashes, *edited);
    if (!refusal) return ExitCode::Ok;
    refusal->text += "; discard the output, and repeat the command with --replace";
    return *refusal;
}

Answer<ExitCode> set_user_groups(AdminClient& client, const Request& request) {
    v1::UserPutRequest asked;
    asked.set_name(request.name);
    asked.set_groups(request.value);
    set_write_flags(request, asked);
    v1::UserReply reply;
    if (auto refusal = client.call({"Admin.UserPut"}, asked, reply)) return *refusal;
    tell_opens(reply.opens());
    foretell_groups(client, request, asked.groups());
    return ExitCode::Ok;
}

Answer<ExitCode> set_user_password(AdminClient& client, const Request& request) {
    const Result<std::string> password = read_new_password(escaped(request.name));
    if (!password) return Refusal{ExitCode::Usage, password.error().message};
    if (!mqtt::valid_utf8_payload(*password)) {
        return Refusal{ExitCode::Usage,
                       "the password is not UTF-8; save the file as UTF-8, or use `quorate "
                       "--hash-password` and `quoratectl user put`"};
    }
    if (trim_blanks(*password) != *password)
        remark("warning: the blanks around the password are part of it");
    v1::UserSetPasswordRequest asked;
    asked.set_name(request.name);
    asked.set_password(*password);
    asked.set_hash_as(request.value);
    set_write_flags(request, asked);
    v1::UserReply reply;
    if (auto refusal = client.call({"Admin.UserSetPassword"}, asked, reply)) return *refusal;
    return ExitCode::Ok;
}

Answer<ExitCode> remove_user(bool with_sessions, AdminClient& client, const Request& request) {
    v1::UserRemoveRequest asked;
    asked.set_name(request.name);
    set_write_flags(request, asked);
    v1::UserReply reply;
    const auto absent = client.call({"Admin.UserRemove"}, asked, reply);
    // With --sessions it also cleans up after an earlier removal.
    if (absent && (absent->code != ExitCode::NotFound || !with_sessions || request.name.empty() ||
                   !may_have_sessions(client, request.name)))
        return *absent;
    v1::AclContext change;
    if (!absent) change.add_removed_users(request.name);
    foretell_rights(client, request, change);
    if (reply.no_tombstone())
        remark(
            "warning: below feature level 18 a removal leaves no tombstone, so a certificate, key "
            "or token of this name still logs in; `quoratectl user ban` refuses it");
    if (auto refusal = settle_removed_users(client, request, {request.name}, with_sessions))
        return *refusal;
    return ExitCode::Ok;
}

Answer<ExitCode> forget_users(std::span<const std::string> names, AdminClient& client,
                              const Request& request) {
    constexpr std::size_t kNamesPerForget = 1000;  // so that the longest fit into a request
    while (!names.empty()) {
        const auto batch = names.first(std::min<std::size_t>(names.size(), kNamesPerForget));
        names = names.subspan(batch.size());
        v1::UserForgetRequest asked;
        asked.set_name(batch.front());
        asked.mutable_more()->Assign(batch.begin() + 1, batch.end());
        asked.set_dry_run(request.dry_run);
        v1::UserForgetReply reply;
        if (auto refusal = client.call({"Admin.UserForget"}, asked, reply)) return *refusal;
        for (const v1::User& user : reply.users()) {
            remark(
                fmt::format("a certificate, key, token, auth hook or password file {} log in as "
                            "\"{}\" again{}{}",
                            request.dry_run ? "could" : "can", user.name(),
                            user.groups().empty() ? "" : ", without the groups ", user.groups()));
        }
        tell_opens(reply.opens());
    }
    return ExitCode::Ok;
}

Answer<ExitCode> list_user_bans(AdminClient& client, const Request& request) {
    v1::BanListReply all;
    if (auto refusal = client.call({"Nodes.BanList"}, all)) return *refusal;
    v1::BanListReply reply;
    *reply.mutable_bans() = all.user_bans();
    return tell_list(request, reply, {"user", "until"});
}

void add_put_command(CommandTable& table) {
    const auto put = std::make_shared<PutFlags>();
    table.add(
        "user put",
        [put](AdminClient& client, const Request& request) {
            return put_users(*put, client, request);
        },
        "Add or update users. Reads lines as `quorate --hash-password` and mosquitto_passwd write "
        "them. A line replaces the password and the groups, with a warning if it removes a group. "
        "The line NAME:!:GROUPS is a user without a password. All lines are checked before any is "
        "stored. The nodes need auth.cluster_users: true.",
        "quorate --hash-password alice <password.txt | quoratectl user put\n-f users.txt "
        "--dry-run\n"
        "pump-7 --no-password --groups acme --login certificate",
        Flag{"[NAME]", &table.to.name, "", "User name, for --no-password", check_not_empty},
        Flag{"-f,--file", &table.to.file, "FILE", "The password file (default: -, standard input)",
             check_not_empty},
        Flag{"--no-password", &put->no_password, "",
             "Store NAME without a password, for logins by other means such as a certificate"},
        Flag{"--groups", &put->groups, "GROUPS", "Its groups, separated by commas"},
        Flag{"--login",
             &put->logins,
             "METHOD",
             "A login method for which its groups also count in allow rules; repeatable",
             nullptr,
             nullptr,
             {"certificate", "psk", "jwt", "password_file", "hook"}},
        table.if_revision, table.dry_run);
}

void add_generate_command(CommandTable& table) {
    const auto flags = std::make_shared<GenerateFlags>();
    table.add(
        "user generate",
        [flags](AdminClient& client, const Request& request) {
            return generate_users(*flags, client, request);
        },
        "Add users with random secrets, for devices. Reads one name on each line, and prints each "
        "secret once. Such a secret needs no slow hash, so its logins are fast. -o tsv suits a "
        "shell loop, and -o csv a spreadsheet.",
        "-f devices.txt --groups devices -o csv >secrets.csv\n-f devices.txt --hashes fleet.users "
        "-o tsv >secrets.tsv\n-f leaked.txt --replace --hashes fleet.users -o json",
        Flag{"-f,--file", &table.to.file, "FILE", "The names (default: -, standard input)",
             check_not_empty},
        Flag{"--groups", &flags->groups, "GROUPS", "Their groups, separated by commas"},
        Flag{"--replace", &flags->replace, "",
             "Give existing users new secrets; without --groups they keep their groups"},
        Flag{"--hashes", &flags->hashes, "FILE",
             "Write a password file, for `apply` or auth.password_file, and store nothing; "
             "--replace edits an existing one",
             check_not_empty},
        table.if_revision, table.dry_run);
}

void add_list_command(CommandTable& table) {
    const auto removed = std::make_shared<bool>(false);
    table.add(
        "user list",
        [removed](AdminClient& client, const Request& request) {
            return list_users(*removed, client, request);
        },
        "List the users and their groups.", "--search plant-7 --limit 100\n--removed",
        Flag{"--search", &table.to.value, "TEXT", "Only users with this in their name or groups"},
        Flag{"--removed", removed.get(), "", "List the removed users, whose names are refused"},
        table.limit, table.after);
}

void add_removal_commands(CommandTable& table) {
    const auto sessions = std::make_shared<bool>(false);
    table.add(
        "user remove",
        [sessions](AdminClient& client, const Request& request) {
            return remove_user(*sessions, client, request);
        },
        "Remove a user and disconnect its clients. Every login method refuses the name until it is "
        "put again or forgotten. It names the durable sessions that remain.",
        "alice\npump-7 --sessions", Flag{"NAME", &table.to.name, "", "User name"},
        Flag{"--sessions", sessions.get(), "",
             "Also delete its sessions with their queues, even if the user is gone already"},
        table.if_revision, table.dry_run);
    const auto names = std::make_shared<std::vector<std::string>>();
    table.add(
        "user forget",
        [names](AdminClient& client, const Request& request) {
            return forget_users(*names, client, request);
        },
        "Delete the tombstones of removed users, and free their places in the limit of users. A "
        "certificate, key, token, auth hook or password file can then log these names in again, "
        "without their former groups and tenant, so revoke such credentials first.",
        "alice\npump-7 pump-8 --dry-run",
        Flag{"NAME", names.get(), "", "Names from `user list --removed`", check_not_empty},
        table.dry_run);
}

}  // namespace

void add_user_commands(CommandTable& table) {
    table.add_group("user",
                    "Manage the cluster's MQTT users. The nodes need auth.cluster_users: true.");
    add_list_command(table);
    add_put_command(table);
    add_generate_command(table);
    table.add("user set-password", set_user_password,
              "Change the password of a user, and keep the groups. Prompts for the password, or "
              "reads the first line of standard input. The user's clients are disconnected.",
              "alice\nquoratectl user set-password alice --hash-as scram-sha-256 <password.txt",
              Flag{"NAME", &table.to.name, "", "User name", check_not_empty},
              Flag{.names = "--hash-as",
                   .to = &table.to.value,
                   .type = "FORM",
                   .about = "Hash format (default: the user's SCRAM format, or else argon2id)",
                   .values = {"argon2id", "scram-sha-256", "scram-sha-512"}},
              table.if_revision, table.dry_run);
    table.add(
        "user set-groups", set_user_groups,
        "Replace the groups of a user, and keep the password. The user's clients are disconnected "
        "with 0x87 (Not authorized), whatever their login method, and their wills are cancelled.",
        "alice operators,plant-7\nalice ''",
        Flag{"NAME", &table.to.name, "", "User name", check_not_empty},
        Flag{"GROUPS", &table.to.value, "", "Group names separated by commas; '' for none"},
        table.if_revision, table.dry_run);
    add_removal_commands(table);
    const Flag name{"NAME", &table.to.name, "", "User name", check_not_empty};
    table.add("user ban", change_ban,
              "Disconnect a user's clients and refuse them on all nodes. It may be a user of any "
              "authentication method.",
              "alice --for 1h", name,
              Flag{"--for", &table.to.seconds, "DURATION",
                   "Length of the ban (default: until `user unban`)"},
              table.dry_run);
    table.add("user unban", change_ban, "Lift the ban of a user.", "alice", name, table.dry_run);
    table.add("user bans", list_user_bans,
              "List the banned users. Those of auth.ban_file are not included.", "");
}

}  // namespace quorate::ctl
