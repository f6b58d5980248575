// The users of a password file: a line each, `name:HASH` or `name:HASH:group,group`; files of
// mosquitto_passwd are such. The users of the cluster are stored as the same lines.
//
// Thread: any; immutable. Owner: the AuthChain. Errors: one bad entry refuses the whole file, with
// its line and what was expected, never with what stands there. Bounded: kPasswordFileBytesMax.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "broker/auth/password_hash.h"
#include "broker/auth/principal.h"
#include "proto/base/result.h"

namespace quorate::broker {

struct PasswordUser {
    std::string name;
    PasswordHash hash;
    std::vector<std::string> groups;
    // Differs as soon as the line does, but for PasswordHash::renewed(); of no use for finding out
    // what stands there.
    uint64_t entry = 0;
    uint64_t stored_hash = 0;  // see Proof
};

// What the cluster remembers of a name that has no user.
enum class Tombstone : uint8_t {
    None,
    OfUser,
    OfLine,  // it counts only while no password file has the name
};

// Users with passwords: of a file, or of the cluster.
class UserDirectory {
  public:
    virtual ~UserDirectory() = default;

    [[nodiscard]] virtual std::optional<PasswordUser> lookup(std::string_view name) const = 0;
    // Also of a user without a password, whom lookup() does not find. Nothing: no such user.
    [[nodiscard]] virtual std::optional<std::vector<std::string>> groups_of(
        std::string_view name) const = 0;
    [[nodiscard]] virtual bool has_without_password(std::string_view /*name*/) const {
        return false;
    }
    [[nodiscard]] virtual Tombstone tombstone(std::string_view /*name*/) const {
        return Tombstone::None;
    }
    // Whether a line of some node's password file has put the name into a tenant.
    [[nodiscard]] virtual bool line_had_tenant(std::string_view /*name*/) const { return false; }
    // Whether the user of the proof is as it was. Nothing: there is no such user.
    [[nodiscard]] virtual std::optional<bool> holds(const Proof& proof) const = 0;
    // A user against whom an unknown one is checked, to be refused whatever comes out: so that
    // nobody learns from the time it takes who is known. Requires: size() > 0.
    [[nodiscard]] virtual PasswordUser stand_in(std::string_view name) const = 0;
    // Of those with a password.
    [[nodiscard]] virtual std::size_t size() const = 0;
    // Whether some user can use SCRAM with this hash.
    [[nodiscard]] virtual bool offers(ScramHash hash) const = 0;
};

class PasswordFile final : public UserDirectory {
  public:
    // Lines in the exact form that the cluster stores, which every release must read alike: at
    // least one user, and no name twice.
    // `file` is for messages; `seed` is secret and stays the same while the process runs.
    [[nodiscard]] static Result<PasswordFile> parse(std::string_view text, const std::string& file,
                                                    uint64_t seed, std::size_t first_line = 1);
    // A file as people save it. It may be empty, and the last line of a name counts. It may also be
    // that of mosquitto's dynamic security plugin.
    [[nodiscard]] static Result<PasswordFile> parse_saved(std::string_view bytes,
                                                          const std::string& file, uint64_t seed);
    // Reads the file, then parse_saved.
    [[nodiscard]] static Result<PasswordFile> load(const std::string& file, uint64_t seed);

    // The users of `base`, which may be null, and those of auth.password_dir.
    // An entry that holds no password is skipped.
    // One that cannot be read is an error, since that may pass.
    [[nodiscard]] static Result<PasswordFile> load_directory(const std::string& directory,
                                                             const PasswordFile* base,
                                                             uint64_t seed);

    [[nodiscard]] const std::vector<PasswordUser>& all() const { return users_; }
    // Null: unknown.
    [[nodiscard]] const PasswordUser* find(std::string_view name) const;
    [[nodiscard]] std::optional<PasswordUser> lookup(std::string_view name) const override;
    [[nodiscard]] std::optional<std::vector<std::string>> groups_of(
        std::string_view name) const override;
    [[nodiscard]] std::optional<bool> holds(const Proof& proof) const override;
    [[nodiscard]] PasswordUser stand_in(std::string_view name) const override;
    [[nodiscard]] std::size_t size() const override { return users_.size(); }
    [[nodiscard]] bool offers(ScramHash hash) const override {
        return offers_[static_cast<size_t>(hash)];
    }
    // Lines that are skipped or likely misread, each as "FILE:LINE: cause".
    [[nodiscard]] const std::vector<std::string>& warnings() const { return warnings_; }

  private:
    // `users` are sorted by name.
    PasswordFile(std::vector<PasswordUser> users, uint64_t seed);

    std::vector<PasswordUser> users_;  // sorted by name
    uint64_t seed_ = 0;
    std::array<bool, kScramHashes.size()> offers_{};
    std::vector<std::string> warnings_;
};

}  // namespace quorate::broker
