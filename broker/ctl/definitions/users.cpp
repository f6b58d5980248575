#include "broker/ctl/definitions/users.h"

#include <fmt/format.h>
#include <openssl/rand.h>
#include <openssl/sha.h>

#include "broker/ctl/definitions/plan.h"
#include "broker/ctl/progress.h"
#include "broker/ctl/replies.h"
#include "broker/ctl/rights_output.h"
#include "broker/ctl/text.h"
#include "broker/ctl/user_removal.h"
#include "proto/base/assert.h"
#include "proto/base/base64.h"
#include "proto/base/hex.h"
#include "proto/base/user_line.h"
#include "proto/mqtt/utf8.h"

namespace quorate::ctl {
namespace {

constexpr BatchLimits kImportBatch{2000, 256U << 10U};

void add_user_lines(std::span<const Definition> batch, v1::UserImportRequest& to) {
    to.set_file(escaped(batch.front().file));
    for (const Definition& user : batch) {
        if (user.removed()) {
            to.add_remove(user.name);
            continue;
        }
        v1::UserImportRequest::Line& line = *to.add_lines();
        line.set_text(user.name + ":" + user.text);
        line.set_number(user.line);
    }
}

Outcome send_batch(AdminClient& client, const Request& request, std::span<Definition> batch,
                   ImportStep step, uint32_t& created) {
    const bool dry_run = step == ImportStep::Check || step == ImportStep::CheckForApply;
    v1::UserImportRequest asked;
    add_user_lines(batch, asked);
    asked.set_dry_run(dry_run);
    asked.set_whole(step == ImportStep::CheckForApply);
    if (dry_run) asked.set_created_before(created);
    if (request.if_revision) (*asked.mutable_if_revisions())[batch[0].name] = *request.if_revision;
    v1::UserImportReply reply;
    if (auto refusal = client.call({"Admin.UserImport"}, asked, reply)) return refusal;
    if (reply.users_size() != std::ssize(batch))
        return Refusal{ExitCode::Failure, "the server sent an invalid response"};
    // A check before a change leaves it to the change to tell what it opens.
    if (!dry_run || (request.dry_run && step == ImportStep::Check)) tell_opens(reply.opens());
    auto answer = reply.users().begin();
    for (Definition& user : batch) {
        user.change = answer->change();
        user.before = answer->groups_before();
        user.new_password = answer->new_password();
        if (user.change == "created" && !answer->replaces_tombstone()) ++created;
        ++answer;
    }
    return std::nullopt;
}

// The import compares them, so the list is needed only for pruning.
Outcome list_own_users(Plan& plan, Listing& out) {
    v1::UserListRequest asked;
    asked.set_limit(kUsersPerPage);
    for (bool more = plan.flags.prune; more; more = !asked.after().empty()) {
        v1::UserListReply page;
        if (auto refusal = plan.client.call({"Admin.UserList"}, asked, page)) return refusal;
        for (const v1::User& user : page.users()) {
            if (user.owner() == plan.flags.owner)
                out.records.emplace_hint(out.records.end(), user.name(),
                                         Listing::Record{user.groups(), user.owner()});
        }
        asked.set_after(page.next());
    }
    return std::nullopt;
}

Outcome compare_users(Plan& plan, std::span<Definition> wanted, std::span<Definition> /*gone*/) {
    std::map<std::string_view, bool> stays;
    for (const Definition& tenant : plan.state.of(kTenants))
        stays[tenant.name] = !tenant.removed();
    for (const Definition& user : wanted) {
        const std::string tenant(tenant_of_groups(groups_of_entry(user.text)));
        if (tenant.empty()) continue;
        const auto [stored, is_new] = plan.stored.try_emplace(&kTenants);
        if (auto refusal = is_new ? kTenants.list(plan, stored->second) : std::nullopt)
            return refusal;
        if (stays.contains(tenant) ? stays[tenant] : stored->second.records.contains(tenant))
            continue;
        const std::string why =
            fmt::format("the tenant {} of user \"{}\" would not exist", tenant, user.name);
        return Refusal{ExitCode::Usage, user.error(why).message};
    }
    return import_users(plan.client, plan.request, wanted, ImportStep::CheckForApply);
}

std::string user_diff(const Definition& user) {
    const auto line = [](std::string_view groups) {
        return groups.empty() ? "" : fmt::format("groups: {}", groups);
    };
    return line_diff(line(user.before), line(groups_of_entry(user.text))) +
           (user.change == "updated" && user.new_password ? "+ a new password\n" : "");
}

Outcome settle_pruned_users(Plan& plan) {
    std::vector<std::string> names;
    for (const Definition& user : plan.state.of(kUsers)) {
        if (user.removed()) names.push_back(user.name);
    }
    return settle_removed_users(plan.client, plan.request, names, plan.flags.sessions);
}

}  // namespace

const DefinitionKind kUsers{
    .name = "user",
    .plural = "users",
    .section = nullptr,
    .count_max = 2'000'000,
    .file_bytes_max = 1U << 30U,
    .by_file = true,
    .list = list_own_users,
    .compare = compare_users,
    .diff = user_diff,
    .stage = [](const Plan& /*plan*/, std::span<const Definition> batch,
                v1::ApplyStageRequest& to) { add_user_lines(batch, *to.mutable_users()); },
    .settle = settle_pruned_users};

Status read_user_lines(std::string_view bytes, std::string_view file, Definitions& users) {
    return for_each_line(bytes, file, [&](const TextLine& line) -> Status {
        std::optional<UserLine> user = split_user_line(line);
        if (!user) return line.error("expected name:HASH or name:HASH:group,group");
        if (!mqtt::valid_utf8(user->name) || !mqtt::valid_utf8(user->entry))
            return line.error("the line is not UTF-8; save the file as UTF-8");
        if (trim_blanks(user->name) != user->name)
            remark(line.error("warning: the spaces around the user name are part of it").message);
        const auto number = static_cast<uint32_t>(line.number);
        return add_definition(kUsers, {std::move(user->name), std::move(user->entry), file, number},
                              users);
    });
}

Outcome import_users(AdminClient& client, const Request& request, std::span<Definition> users,
                     ImportStep step) {
    if (request.if_revision && users.size() > 1)
        return Refusal{ExitCode::Usage, "--if-revision needs an input with exactly one user"};
    if (step == ImportStep::CheckAndStore &&
        first_batch(kUsers, users, kImportBatch).size() < users.size()) {
        if (auto refusal = import_users(client, request, users, ImportStep::Check)) return refusal;
    }
    const bool dry_run = step == ImportStep::Check || step == ImportStep::CheckForApply;
    Progress progress(request, "");
    uint32_t created = 0;
    for (std::size_t done = 0; done < users.size();) {
        const auto batch = first_batch(kUsers, users.subspan(done), kImportBatch);
        if (auto refusal = send_batch(client, request, batch, step, created)) {
            if (!dry_run && done > 0)
                refusal->text +=
                    fmt::format(". At least {} of {} users are stored", done, users.size());
            return refusal;
        }
        done += batch.size();
        progress.update(counted(done, "user") + (dry_run ? " checked" : " processed"));
    }
    return std::nullopt;
}

// In mosquitto's form $6$.
GeneratedSecret generate_secret() {
    std::array<unsigned char, 16> random{};
    std::array<unsigned char, 8> salted{};
    ASSERT(RAND_bytes(random.data(), random.size()) == 1 &&
               RAND_bytes(salted.data(), salted.size()) == 1,
           "the random number generator failed");
    const std::string secret = encode_hex(random);
    const std::string salt = std::string(kGeneratedSalt).append(salted.begin(), salted.end());
    const std::string hashed = secret + salt;
    std::array<unsigned char, SHA512_DIGEST_LENGTH> key{};
    SHA512(reinterpret_cast<const unsigned char*>(hashed.data()), hashed.size(), key.data());
    return {secret,
            fmt::format("$6${}${}", encode_base64(salt, Base64::Padded),
                        encode_base64(std::string(key.begin(), key.end()), Base64::Padded))};
}

}  // namespace quorate::ctl
