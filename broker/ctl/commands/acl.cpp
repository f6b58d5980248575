// `acl`: the lists of access rules that the cluster keeps.
#include <algorithm>
#include <memory>

#include <quorate/v1/admin.pb.h>
#include <unistd.h>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "broker/ctl/commands/commands.h"
#include "broker/ctl/definitions/kind.h"
#include "broker/ctl/files.h"
#include "broker/ctl/rights_output.h"
#include "proto/base/closed_acl_text.h"

namespace quorate::ctl {
namespace {

void list_ended(const Request& request, const v1::AclReply& reply) {
    const auto listed = static_cast<uint64_t>(reply.subscriptions_size());
    if (listed == 0 && !request.output.whole()) return;
    print(shown(reply, columns_of(reply, {"client_id", "user", "filter"}, request.output),
                request.output, request.headers));
    if (listed > 0 && listed < reply.subscriptions_ended() && request.output.for_people())
        print(fmt::format("and {} more\n", reply.subscriptions_ended() - listed));
}

template <typename Asked>
Answer<ExitCode> change_list(AdminClient& client, const Request& request, const char* method,
                             Asked asked) {
    asked.set_name(request.name);
    set_write_flags(request, asked);
    v1::AclReply reply;
    if (auto refusal = client.call({method}, asked, reply)) return *refusal;
    for (const std::string& warning : reply.warnings())
        remark("warning: " + warning);
    tell_opens(reply.opens());
    const uint64_t ended = reply.subscriptions_ended();
    if (request.quiet || (ended == 0 && !request.dry_run)) return ExitCode::Ok;
    if (request.dry_run) {
        list_ended(request, reply);
        tell_changed_rights(request, reply);
    }
    remark(fmt::format(
        "this {} {}{} of {}{}", request.dry_run ? "would end" : "ended",
        reply.counted_all() ? "" : "at least ", counted(ended, "subscription"),
        counted(reply.clients_affected(), "connected client"),
        ended == 0
            ? ""
            : ". A durable session's are suspended first, and return if the change is undone "
              "within auth.suspend_for; other clients are disconnected and must subscribe again"));
    return ExitCode::Ok;
}

Answer<ExitCode> put_acl(AdminClient& client, const Request& request) {
    const Answer<std::string> bytes = read_input(request.file, kAclLists.file_bytes_max);
    if (const auto* refusal = std::get_if<Refusal>(&bytes)) return *refusal;
    const Result<std::string> text = utf8_text(std::get<std::string>(bytes), request.name);
    if (!text) return Refusal{ExitCode::Usage, text.error().message};
    v1::AclPutRequest asked;
    asked.set_text(*text);
    return change_list(client, request, "Admin.AclPut", asked);
}

Answer<ExitCode> remove_acl(bool open, AdminClient& client, const Request& request) {
    if (request.name.empty() && !open)
        return Refusal{ExitCode::Usage, "expected the NAME of an ACL"};
    v1::AclRemoveRequest asked;
    asked.set_open(open);
    if (!request.yes && !request.dry_run && ::isatty(STDIN_FILENO) != 0) {
        asked.set_name(request.name);
        set_write_flags(request, asked);
        asked.set_dry_run(true);
        v1::AclReply reply;
        if (auto refusal = client.call({"Admin.AclRemove"}, asked, reply)) return *refusal;
        if (reply.opens_all_topics() && !confirmed("Removing the last ACL list opens every topic."))
            return ExitCode::Usage;
    }
    return change_list(client, request, "Admin.AclRemove", asked);
}

Answer<ExitCode> list_acls(AdminClient& client, const Request& request) {
    v1::AclListReply reply;
    if (auto refusal = client.call({"Admin.AclList"}, reply)) return *refusal;
    if (reply.lists().empty()) {
        v1::AclGetReply none;
        const auto absent = client.call({"Admin.AclGet"}, v1::AclGetRequest(), none);
        if (absent && absent->text.contains(kClosedWithoutLists)) remark(kClosedWithoutLists);
    }
    std::vector<std::string> columns{"name", "bytes"};
    const auto owned = [](const v1::AclSummary& list) { return !list.owner().empty(); };
    if (request.output.for_people() && std::ranges::any_of(reply.lists(), owned))
        columns.emplace_back("owner");
    return tell_list(request, reply, columns, RowOrder::AsListed);
}

Answer<ExitCode> get_acl(AdminClient& client, const Request& request) {
    v1::AclGetRequest asked;
    asked.set_name(request.name);
    v1::AclGetReply reply;
    if (auto refusal = client.call({"Admin.AclGet"}, asked, reply)) return *refusal;
    return print(reply.text()) ? ExitCode::Ok : ExitCode::Failure;
}

Answer<ExitCode> test_acl(AdminClient& client, const Request& request) {
    if (request.words.size() < 2 || request.words.size() > 16)
        return Refusal{ExitCode::Usage,
                       "expected publish TOPIC or subscribe FILTER, then up to 14 NAME=VALUE"};
    v1::AclTestRequest asked;
    for (const std::string& word : request.words)
        asked.add_words(word);
    v1::AclTestReply reply;
    if (auto refusal = client.call({"Admin.AclTest"}, asked, reply)) return *refusal;
    Rows rows{{}, {{reply.reason()}}, {reply.allowed() ? "allowed" : "denied"}};
    if (request.output.for_people() && !reply.groups().empty())
        rows.rows.push_back({fmt::format("groups: {}", fmt::join(reply.groups(), ","))});
    const ExitCode code = tell(request, reply, std::move(rows));
    return reply.allowed() ? code : ExitCode::Failure;
}

}  // namespace

void add_acl_commands(CommandTable& table) {
    Request& to = table.to;
    const Flag name{"NAME", &to.name, "", "Name of the ACL"};
    const Flag dry_run{"--dry-run", &to.dry_run, "",
                       "List the subscriptions that would end and the clients whose rights would "
                       "change, and change nothing"};
    table.add_group("acl", "Manage and test the cluster's access control lists.");
    table.add(
        "acl list", list_acls,
        "List the ACLs in the order of evaluation. A node's own auth.acl file comes before them.",
        "");
    table.add("acl get", get_acl, "Print the rules of an ACL.", "plant", name);
    table.add("acl put", put_acl,
              "Create or replace an ACL. It takes YAML rules as in auth.acl. Subscriptions that "
              "the new rules deny are ended; durable ones are suspended first.",
              "plant -f acl.yaml --dry-run\nplant <acl.yaml", name,
              Flag{"-f,--file", &to.file, "FILE", "The rules (default: -, standard input)",
                   check_not_empty},
              table.if_revision, dry_run);
    const auto open = std::make_shared<bool>(false);
    table
        .add(
            "acl remove",
            [open](AdminClient& client, const Request& request) {
                return remove_acl(*open, client, request);
            },
            "Remove an ACL. After the last one, what nothing else allows stays denied.",
            "plant --dry-run",
            Flag{"[NAME]", &to.name, "",
                 "Name of the ACL; --open needs none once the last one is gone"},
            Flag{"--open", open.get(), "",
                 "If it is the last one, open every topic on listeners without an ACL file. A "
                 "terminal asks first"},
            table.if_revision, dry_run, table.yes)
        .asks_itself = true;
    table.add("acl test", test_acl,
              "Show which rule allows or denies an action. Exits with 1 if it is denied.",
              "publish plant/7/state user=pump-7\nsubscribe 'plant/#' user=alice group=ops",
              Flag{"ACTION", &to.words, "",
                   "publish TOPIC or subscribe FILTER, then NAME=VALUE for user, group, client_id, "
                   "cn, address, listener, tenant, qos, retain or login (the method, such as "
                   "certificate). "
                   "A stored user's groups are looked up"});
}

}  // namespace quorate::ctl
