#include "broker/ctl/user_import.h"

#include <algorithm>
#include <array>
#include <span>

#include <quorate/v1/admin.pb.h>

#include <fmt/format.h>
#include <openssl/rand.h>
#include <openssl/sha.h>

#include "broker/ctl/progress.h"
#include "broker/ctl/replies.h"
#include "broker/ctl/rights_output.h"
#include "broker/ctl/text.h"
#include "proto/base/assert.h"
#include "proto/base/base64.h"
#include "proto/base/hex.h"
#include "proto/base/user_line.h"
#include "proto/mqtt/utf8.h"

namespace quorate::ctl {
namespace {

// Of one file, and either lines or removals.
std::span<ImportedUser> first_batch(std::span<ImportedUser> users) {
    constexpr std::size_t kUsersMax = 2000;
    constexpr std::size_t kBatchBytes = 256U << 10U;
    std::size_t count = 0;
    std::size_t bytes = 0;
    for (const ImportedUser& user : users) {
        if (count == kUsersMax || bytes >= kBatchBytes || user.file != users[0].file ||
            user.entry.has_value() != users[0].entry.has_value())
            break;
        bytes += user.name.size() + user.entry.value_or("").size();
        ++count;
    }
    return users.first(count);
}

std::optional<Refusal> send_batch(AdminClient& client, std::span<ImportedUser> batch,
                                  ImportStep step, bool tells, uint32_t& created) {
    const bool dry_run = step == ImportStep::Check || step == ImportStep::CheckForApply;
    v1::UserImportRequest asked;
    asked.set_file(escaped(batch.front().file));
    asked.set_dry_run(dry_run);
    asked.set_whole(step == ImportStep::CheckForApply);
    if (dry_run) asked.set_created_before(created);
    for (const ImportedUser& user : batch) {
        if (!user.entry) {
            asked.add_remove(user.name);
            continue;
        }
        v1::UserImportRequest::Line& line = *asked.add_lines();
        line.set_text(user.name + ":" + *user.entry);
        line.set_number(user.line);
    }
    v1::UserImportReply reply;
    if (auto refusal = client.call({"Admin.UserImport"}, asked, reply)) return refusal;
    if (reply.users_size() != std::ssize(batch))
        return Refusal{ExitCode::Failure, "the server sent an invalid response"};
    if (tells) tell_opens(reply.opens());
    auto answer = reply.users().begin();
    for (ImportedUser& user : batch) {
        user.change = answer->change();
        user.groups_before = answer->groups_before();
        user.new_password = answer->new_password();
        if (user.change == "created" && !answer->replaces_tombstone()) ++created;
        ++answer;
    }
    return std::nullopt;
}

}  // namespace

Status read_user_lines(std::string_view bytes, std::string_view file,
                       std::vector<ImportedUser>& users) {
    return for_each_line(bytes, file, [&](const TextLine& line) -> Status {
        std::optional<UserLine> user = split_user_line(line);
        if (!user) return line.error("expected name:HASH or name:HASH:group,group");
        if (!mqtt::valid_utf8(user->name) || !mqtt::valid_utf8(user->entry))
            return line.error("the line is not UTF-8; save the file as UTF-8");
        if (trim_blanks(user->name) != user->name)
            remark(line.error("warning: the spaces around the user name are part of it").message);
        users.push_back({std::move(user->name), std::move(user->entry), file,
                         static_cast<uint32_t>(line.number)});
        return {};
    });
}

std::optional<Refusal> import_users(AdminClient& client, const Request& request,
                                    std::vector<ImportedUser>& users, ImportStep step) {
    if (step == ImportStep::CheckAndStore && first_batch(users).size() < users.size()) {
        if (auto refusal = import_users(client, request, users, ImportStep::Check)) return refusal;
    }
    const bool dry_run = step == ImportStep::Check || step == ImportStep::CheckForApply;
    // A check before a change leaves it to the change to tell what it opens.
    const bool tells = !dry_run || (request.dry_run && step == ImportStep::Check);
    Progress progress(request, "");
    uint32_t created = 0;
    for (std::size_t done = 0; done < users.size();) {
        const std::span<ImportedUser> batch = first_batch(std::span(users).subspan(done));
        if (auto refusal = send_batch(client, batch, step, tells, created)) {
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
