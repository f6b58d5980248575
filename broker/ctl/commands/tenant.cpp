// `tenant`: customers that share the broker without seeing each other.
#include <cctype>
#include <cmath>
#include <memory>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "broker/ctl/acl_context.h"
#include "broker/ctl/commands/commands.h"
#include "broker/ctl/definitions/key_flags.h"
#include "broker/ctl/definitions/tenants.h"
#include "broker/ctl/rights_output.h"
#include "broker/ctl/text.h"
#include "proto/base/ascii.h"

namespace quorate::ctl {
namespace {

struct TenantFlags {
    std::string prefix;
    KeyFlags settings{tenant_keys()};
    bool reuse = false;
    bool removed = false;
    bool delete_data = false;
};

// `amounts` is a TenantQuotas or a TenantUsage, whose fields have the same names.
uint64_t amount_in(const google::protobuf::Message& amounts, const std::string& name) {
    const auto* field = amounts.GetDescriptor()->FindFieldByName(name);
    if (field->type() != google::protobuf::FieldDescriptor::TYPE_DOUBLE)
        return amounts.GetReflection()->GetUInt64(amounts, field);
    return static_cast<uint64_t>(std::llround(amounts.GetReflection()->GetDouble(amounts, field)));
}

// For people each use has its quota behind it; for programs the quotas follow in their own cells.
Rows tenant_rows(const google::protobuf::RepeatedPtrField<v1::Tenant>& tenants,
                 const Output& form) {
    Rows out{{"NAME", "PREFIX", "STATE"}, {}, {}};
    std::vector<std::string> quotas;
    for (int at = 0; at < v1::TenantQuotas::descriptor()->field_count(); ++at) {
        quotas.push_back(v1::TenantQuotas::descriptor()->field(at)->name());
        for (char& c : out.titles.emplace_back(quotas.back()))
            c = c == '_' ? ' ' : static_cast<char>(std::toupper(c));
    }
    for (std::size_t at = 0; at < quotas.size() && !form.for_people(); ++at)
        out.titles.push_back("MAX " + out.titles[3 + at]);
    out.titles.emplace_back("ACCESS");
    for (const v1::Tenant& tenant : tenants) {
        std::vector<std::string> row{tenant.name(), tenant.prefix(), tenant.state()};
        row.resize(out.titles.size());
        for (std::size_t at = 0; at < quotas.size(); ++at) {
            const auto text = [&](uint64_t amount) {
                return form.for_people() && quotas[at].ends_with("_bytes") ? size_text(amount, form)
                                                                           : std::to_string(amount);
            };
            const uint64_t most = amount_in(tenant.quotas(), quotas[at]);
            row[3 + at] = text(amount_in(tenant.usage(), quotas[at]));
            if (!form.for_people()) row[3 + quotas.size() + at] = text(most);
            if (form.for_people() && most != 0) row[3 + at] += " of " + text(most);
        }
        row.back() = tenant.access().empty() ? "-" : tenant.access();
        out.names.push_back(tenant.name());
        out.rows.push_back(std::move(row));
    }
    return out;
}

Rows tombstone_rows(const google::protobuf::RepeatedPtrField<v1::Tenant>& tenants) {
    Rows out{{"NAME", "PREFIX", "STATE"}, {}, {}};
    for (const v1::Tenant& tenant : tenants) {
        out.rows.push_back({tenant.name(), tenant.prefix(), tenant.state()});
        out.names.push_back(tenant.name());
    }
    return out;
}

// Empty: nothing.
std::string held_text(const v1::TenantHoldings& held) {
    std::vector<std::string> parts;
    const auto add = [&parts](uint64_t count, const char* noun, const char* more = "") {
        if (count > 0) parts.push_back(counted(count, noun) + more);
    };
    add(held.users(), "user");
    add(held.sessions(), "session");
    add(held.retained(), "retained message");
    add(held.shared_queues(), "shared group");
    add(held.delayed(), "delayed message");
    add(held.dead_letters(), "dead letter");
    add(held.in_transit(), "message", " in transit");
    return fmt::to_string(fmt::join(parts, ", "));
}

std::string deleted_text(const v1::TenantHoldings& held) {
    std::string text = held_text(held);
    if (held.group_messages() == 0) return text;
    return fmt::format("{}{}{} in the groups and queues of others", text, text.empty() ? "" : ", ",
                       counted(held.group_messages(), "message"));
}

// A line for each place outside the tenant that has its messages.
std::vector<std::string> leftover_lines(const v1::TenantHoldings& held) {
    std::vector<std::string> lines;
    for (const v1::TenantLeftover& each : held.leftovers()) {
        lines.push_back(fmt::format(
            "{} {}{}: {}", each.kind(), each.name(),
            each.messages() == 0 ? "" : ", " + counted(each.messages(), "message"), each.remedy()));
    }
    if (held.other_queues() > lines.size()) lines.emplace_back("queues that are not listed");
    return lines;
}

void tell_tenant_warnings(const v1::TenantReply& reply) {
    for (const std::string& warning : reply.warnings())
        remark("warning: " + warning);
}

Answer<ExitCode> list_all_tenants(const TenantFlags& flags, AdminClient& client,
                                  const Request& request) {
    v1::TenantListRequest asked;
    asked.set_text(request.value);
    asked.set_removed(flags.removed);
    asked.set_limit(request.clients.limit);
    asked.set_after(request.clients.after);
    v1::TenantListReply reply;
    if (auto refusal = list_tenants(client, asked, reply)) return *refusal;
    if (!reply.next().empty() && !request.output.whole())
        remark("there are more entries; continue with --after " + reply.next());
    return tell(request, reply,
                flags.removed ? tombstone_rows(reply.tenants())
                              : tenant_rows(reply.tenants(), request.output));
}

Answer<ExitCode> show_tenant(const TenantFlags& flags, AdminClient& client,
                             const Request& request) {
    v1::TenantShowRequest asked;
    asked.set_name(request.name);
    asked.set_removed(flags.removed);
    v1::TenantReply reply;
    if (auto refusal = client.call({"Tenants.TenantShow"}, asked, reply)) return *refusal;
    tell_tenant_warnings(reply);
    google::protobuf::RepeatedPtrField<v1::Tenant> one;
    *one.Add() = reply.tenant();
    const Rows table = flags.removed ? tombstone_rows(one) : tenant_rows(one, request.output);
    Rows out{{}, {}, table.names};
    for (std::size_t at = 0; at < table.titles.size(); ++at)
        out.rows.push_back({lower_case(table.titles[at]), table.rows.front()[at]});
    if (!flags.removed)
        out.rows.push_back({"refused", std::to_string(reply.tenant().usage().refused())});
    if (reply.tenant().revision() != 0)
        out.rows.push_back({"revision", std::to_string(reply.tenant().revision())});
    if (const std::string held = held_text(reply.holdings()); !held.empty())
        out.rows.push_back({flags.removed ? "still holds" : "removal waits for", held});
    if (!reply.holdings().examples().empty())
        out.rows.push_back(
            {"such as", fmt::to_string(fmt::join(reply.holdings().examples(), ", "))});
    for (const std::string& line : leftover_lines(reply.holdings()))
        out.rows.push_back({"left in", line});
    return tell(request, reply, std::move(out));
}

// If the tenant cannot be read, the change itself says why.
bool is_open(AdminClient& client, const std::string& name) {
    v1::TenantShowRequest asked;
    asked.set_name(name);
    v1::TenantReply reply;
    return !client.call({"Tenants.TenantShow"}, asked, reply) && reply.tenant().access() == "open";
}

Answer<ExitCode> put_tenant(const TenantFlags& flags, AdminClient& client, const Request& request) {
    const bool creates = request.command == "tenant create";
    v1::TenantPutRequest asked;
    asked.set_name(request.name);
    asked.set_prefix(flags.prefix);
    asked.set_reuse(flags.reuse);
    set_write_flags(request, asked);
    const Answer<bool> given = flags.settings.fill(asked);
    if (const auto* refusal = std::get_if<Refusal>(&given)) return *refusal;
    if (!creates && !std::get<bool>(given))
        return Refusal{
            ExitCode::Usage,
            "expected --open, --closed or a quota to set, such as --max-connections 100"};
    const bool opens = !creates && asked.open() && !is_open(client, request.name);
    v1::TenantReply reply;
    if (auto refusal =
            client.call({creates ? "Tenants.TenantCreate" : "Tenants.TenantUpdate"}, asked, reply))
        return *refusal;
    tell_tenant_warnings(reply);
    if (opens) tell_opened(opened_tenant(request.name));
    if (!creates && asked.has_open()) {
        v1::AclContext change;
        (*change.mutable_tenants())[request.name] = asked.open() ? "open" : "closed";
        foretell_rights(client, request, change);
    }
    const std::string done =
        creates ? "created with the prefix " + reply.tenant().prefix() : "changed";
    return tell_line(
        request, reply,
        fmt::format("tenant {} {} {}", request.name, request.dry_run ? "would be" : "was", done),
        request.name);
}

Answer<ExitCode> remove_tenant(const TenantFlags& flags, AdminClient& client,
                               const Request& request) {
    v1::TenantRemoveRequest asked;
    asked.set_name(request.name);
    asked.set_delete_data(flags.delete_data);
    set_write_flags(request, asked);
    v1::TenantReply reply;
    Progress progress(request, "removing the tenant");
    if (auto refusal =
            client.call({.method = "Tenants.TenantRemove", .progress = &progress}, asked, reply))
        return *refusal;
    tell_tenant_warnings(reply);
    v1::AclContext change;
    change.add_removed_tenants(request.name);
    foretell_rights(client, request, change);
    for (const std::string& line : leftover_lines(reply.holdings()))
        remark("its messages stay, guarded, in " + escaped(line));
    const std::string held = deleted_text(reply.holdings());
    const char* done = reply.has_tenant() ? "is being removed" : "was removed";
    if (request.dry_run) done = "would be removed";
    if (!request.dry_run && reply.has_tenant())
        remark(
            fmt::format("the cluster finishes the removal by itself; `quoratectl tenant show {}` "
                        "says what it waits for",
                        request.name));
    return tell_line(
        request, reply,
        fmt::format("tenant {} {}{}{}", request.name, done, held.empty() ? "" : " with ", held),
        request.name);
}

Answer<ExitCode> change_tombstone(AdminClient& client, const Request& request) {
    const bool forgets = request.command == "tenant forget";
    v1::TenantTombstoneRequest asked;
    asked.set_name(request.name);
    asked.set_dry_run(request.dry_run);
    v1::TenantReply reply;
    Progress progress(request, "searching for the tenant's messages");
    if (auto refusal =
            client.call({.method = forgets ? "Tenants.TenantForget" : "Tenants.TenantPurge",
                         .progress = &progress},
                        asked, reply))
        return *refusal;
    const std::string held = deleted_text(reply.holdings());
    const std::string done =
        forgets ? "forgotten" : "purged of " + (held.empty() ? "nothing" : held);
    return tell_line(
        request, reply,
        fmt::format("tenant {} {} {}", request.name, request.dry_run ? "would be" : "was", done),
        request.name);
}

using TenantHandler = Answer<ExitCode> (*)(const TenantFlags&, AdminClient&, const Request&);

Handler with_tenant_flags(const std::shared_ptr<TenantFlags>& flags, TenantHandler run) {
    return [flags, run](AdminClient& client, const Request& request) {
        return run(*flags, client, request);
    };
}

void add_tenant_removals(CommandTable& table, const std::shared_ptr<TenantFlags>& flags,
                         const Flag& name) {
    table
        .add("tenant remove", with_tenant_flags(flags, remove_tenant),
             "Remove a tenant. It is refused while the tenant holds anything. Its name and prefix "
             "stay reserved and guarded. --timeout defaults to 1m.",
             "acme --yes\nacme --delete-data --dry-run", name,
             Flag{"--delete-data", &flags->delete_data, "",
                  "Also delete its users, sessions, wills, queues, dead letters, and retained and "
                  "delayed messages, and its messages in the groups of others"},
             table.if_revision, table.yes, table.dry_run)
        .timeout = std::chrono::minutes(1);
    table
        .add("tenant purge", change_tombstone,
             "Delete a removed tenant's messages from shared groups and declared queues. Other "
             "messages stay. --timeout defaults to 10m.",
             "acme --dry-run\nacme --yes", name, table.yes, table.dry_run)
        .timeout = std::chrono::minutes(10);
    table
        .add("tenant forget", change_tombstone,
             "Free the name and the prefix of a removed tenant. It is refused while anything of "
             "the tenant is left. --timeout defaults to 10m.",
             "acme --dry-run\nacme --yes", name, table.yes, table.dry_run)
        .timeout = std::chrono::minutes(10);
}

}  // namespace

void add_tenant_commands(CommandTable& table) {
    const auto flags = std::make_shared<TenantFlags>();
    const Flag name{"NAME", &table.to.name, "", "Name of the tenant", check_not_empty};
    table.add_group("tenant",
                    "Manage tenants, which have their own topics, client IDs and quotas.");
    table.add("tenant list", with_tenant_flags(flags, list_all_tenants),
              "List the tenants with their use and their quotas.", "--search acme\n--removed",
              Flag{"--search", &table.to.value, "TEXT", "Only tenants with this in their name"},
              Flag{"--removed", &flags->removed, "", "List the removed tenants instead"},
              table.limit, table.after, table.watch);
    table.add("tenant show", with_tenant_flags(flags, show_tenant),
              "Show a tenant's use and quotas, and what its removal waits for.",
              "acme\nacme --removed", name,
              Flag{"--removed", &flags->removed, "", "Show what is left of a removed tenant"},
              table.watch);
    const std::vector<Flag> last{table.if_revision, table.dry_run};
    std::vector<Flag> of_create = flags->settings.between(
        {name,
         {"--prefix", &flags->prefix, "TOPIC",
          "Where its topics are stored, for good (default: tenants/NAME/)", check_not_empty},
         {"--reuse", &flags->reuse, "",
          "Take the name or prefix of a removed tenant, if nothing of that one is left"}},
        last);
    table
        .add("tenant create", with_tenant_flags(flags, put_tenant),
             "Create a tenant. It is refused if data or subscriptions lie under its prefix. "
             "--timeout defaults to 1m.",
             "acme\nbolt --prefix customers/bolt --max-connections 500 --publish-rate 1000",
             std::move(of_create))
        .timeout = std::chrono::minutes(1);
    table.add("tenant set", with_tenant_flags(flags, put_tenant),
              "Open or close a tenant, or change its quotas. The rest stays as it is.",
              "acme --max-retained 10000 --max-queued-bytes 1GiB\nacme --publish-rate off\nacme "
              "--open",
              flags->settings.between({name}, last));
    add_tenant_removals(table, flags, name);
}

}  // namespace quorate::ctl
