#include "broker/auth/auth_chain.h"

#include <fstream>

#include "broker/auth/password_hash.h"
#include "broker/security/cluster_users.h"
#include "tests/unit/auth/signing_key.h"
#include "tests/unit/catch.h"
#include "tests/unit/net/support.h"

namespace quorate::broker::test {
namespace {

constexpr const char* kAlice =
    "alice:$7$101$9uGFRlLm+wOsM8RG$mdelA3dPmUFayVohL4brd+"
    "qsllNiQOCp4TpUI8fMiTQDZ/JBGHVqTy8gyoiVEPDcT/V2rFeUutq0oOLJlOjJTw==";
constexpr const char* kPassword = "correct horse";

// A directory with a password file, and chains that read it.
class Users {
  public:
    explicit Users(const std::string& text) { write(text); }
    void write(const std::string& text) const { std::ofstream(dir_.file("users")) << text; }
    [[nodiscard]] std::shared_ptr<const AuthChain> load() const {
        std::vector<AuthFault> faults;
        AuthOptions options;
        options.chains = {{AuthMethod::PasswordFile}};
        options.password_file = dir_.file("users");
        auto chain = AuthChain::load(options, faults);
        CHECK(faults.empty() == (chain != nullptr));
        return chain;
    }

  private:
    TempDir dir_;
};

Credentials of(std::optional<std::string_view> user, std::optional<std::string_view> password) {
    return {0, user, password};
}

std::unique_ptr<const Proof> sign_in(const AuthChain& chain, std::string_view user,
                                     std::string_view password) {
    AuthDecision decision = chain.judge(of(user, password));
    REQUIRE(decision.kind == AuthDecision::Kind::Check);
    return decision.check->run();
}

std::shared_ptr<const AuthChain> stored_users(const std::vector<cluster::TextChange>& users,
                                              std::vector<std::string> allowing = {}) {
    AuthOptions options;
    options.chains = {{AuthMethod::ClusterUsers}};
    options.stored_groups_allow = std::move(allowing);
    std::vector<AuthFault> faults;
    const auto table = std::make_shared<const cluster::MetaUsers>(cluster::UserTable().with(users));
    return AuthChain::load(options, faults)
        ->with_cluster_users(std::make_shared<const ClusterUsers>(table, 1, nullptr));
}

}  // namespace

TEST_CASE("The right password of a known user proves who it is, and its groups", "[auth]") {
    const Users users(std::string(kAlice) + ":ops\n");
    const auto chain = users.load();
    const auto proof = sign_in(*chain, "alice", kPassword);
    REQUIRE(proof != nullptr);
    CHECK(proof->username == "alice");
    CHECK(proof->groups == std::vector<std::string>{"ops"});
    CHECK(sign_in(*chain, "alice", "wrong") == nullptr);
}

TEST_CASE("An unknown user is checked like a known one, and refused with any password", "[auth]") {
    const Users users(std::string(kAlice) + "\n");
    const auto chain = users.load();
    // The only stand-in is alice: her own password must not let a stranger in.
    CHECK(sign_in(*chain, "mallory", kPassword) == nullptr);
    CHECK(sign_in(*chain, "", kPassword) == nullptr);
}

TEST_CASE("Half of the credentials are refused; none are left to the rule for anonymous clients",
          "[auth]") {
    const Users users(std::string(kAlice) + "\n");
    const auto chain = users.load();
    CHECK(chain->judge(of("alice", std::nullopt)).kind == AuthDecision::Kind::Refused);
    CHECK(chain->judge(of(std::nullopt, kPassword)).kind == AuthDecision::Kind::Refused);
    CHECK(chain->judge({}).kind == AuthDecision::Kind::Unknown);
}

TEST_CASE("What was proved holds until the user's line changes or goes", "[auth]") {
    const Users users(std::string(kAlice) + "\n");
    const auto proof = sign_in(*users.load(), "alice", kPassword);
    REQUIRE(proof != nullptr);
    const std::string other = "\nbob:" + PasswordHash::make("x") + "\n";
    users.write(kAlice + other);
    CHECK(users.load()->holds(*proof, 0));
    users.write("alice:" + PasswordHash::make(kPassword) + other);
    CHECK_FALSE(users.load()->holds(*proof, 0));
    users.write(other);
    CHECK_FALSE(users.load()->holds(*proof, 0));
}

TEST_CASE("A verified certificate is its user, by the one name that was chosen", "[auth]") {
    const auto judge = [](CertificateName which, const TlsPeer& peer) {
        AuthOptions options;
        options.chains = {{AuthMethod::Certificate}};
        options.certificate_name = which;
        std::vector<AuthFault> faults;
        Credentials shown;
        shown.peer = &peer;
        const AuthDecision decision = AuthChain::load(options, faults)->judge(shown);
        if (decision.kind == AuthDecision::Kind::Unknown) return std::string("unknown");
        if (decision.kind == AuthDecision::Kind::Refused) return std::string("refused");
        return decision.proof->username;
    };
    TlsPeer peer;
    peer.common_name = "device-7";
    peer.dns_names = {"d7.example"};
    peer.uris = {"urn:d7", "urn:other"};
    CHECK(judge(CertificateName::CommonName, peer) == "unknown");
    peer.verified = true;
    CHECK(judge(CertificateName::CommonName, peer) == "device-7");
    CHECK(judge(CertificateName::Dns, peer) == "d7.example");
    CHECK(judge(CertificateName::Uri, peer) == "refused");
    CHECK(judge(CertificateName::Email, peer) == "refused");
    peer.subject = "CN=device-7,O=Plant";
    CHECK(judge(CertificateName::Subject, peer) == "CN=device-7,O=Plant");
    peer.common_name = "a\nb";
    CHECK(judge(CertificateName::CommonName, peer) == "refused");
}

TEST_CASE("The first method of a listener's chain that knows the credentials decides", "[auth]") {
    const TempDir dir;
    std::ofstream(dir.file("users")) << kAlice << "\n";
    AuthOptions options;
    options.chains = {{AuthMethod::PasswordFile, AuthMethod::Certificate},
                      {AuthMethod::Certificate, AuthMethod::PasswordFile},
                      {AuthMethod::Certificate}};
    options.password_file = dir.file("users");
    options.certificate_name = CertificateName::CommonName;
    std::vector<AuthFault> faults;
    const auto chain = AuthChain::load(options, faults);
    REQUIRE(chain != nullptr);
    TlsPeer peer;
    peer.common_name = "device";
    const auto judge = [&](uint16_t listener, std::string_view user, bool verified) {
        peer.verified = verified;
        const AuthDecision decision = chain->judge({listener, user, "x", &peer});
        if (decision.kind == AuthDecision::Kind::Accepted) return decision.proof->username;
        return std::string(decision.kind == AuthDecision::Kind::Check ? "check" : "refused");
    };
    CHECK(judge(0, "alice", true) == "check");
    CHECK(judge(0, "bob", true) == "device");
    CHECK(judge(0, "bob", false) == "check");
    CHECK(judge(1, "alice", true) == "device");
    CHECK(judge(1, "alice", false) == "check");
    CHECK(judge(2, "alice", false) == "refused");
    CHECK(judge(3, "alice", true) == "refused");
}

TEST_CASE("A token is judged by its keys, never as the password of a user", "[auth]") {
    const TempDir dir;
    const SigningKey issuer("P-256");
    std::ofstream(dir.file("users")) << kAlice << "\n";
    std::ofstream(dir.file("keys")) << issuer.pem();
    AuthOptions options;
    options.chains = {{AuthMethod::PasswordFile, AuthMethod::Jwt}, {AuthMethod::PasswordFile}};
    options.password_file = dir.file("users");
    options.tokens.keys_file = dir.file("keys");
    options.tokens.username_claim = "sub";
    std::vector<AuthFault> faults;
    const auto chain = AuthChain::load(options, faults);
    REQUIRE(chain != nullptr);
    const std::string token = issuer.token("ES256", R"({"sub":"carol","exp":100})");
    const std::string forged = token.substr(0, token.size() - 4);
    // A difference between these two would tell who is known.
    for (const char* user : {"alice", "bob"}) {
        CHECK(chain->judge(of(user, token)).proof->username == "carol");
        CHECK(chain->judge(of(user, forged)).kind == AuthDecision::Kind::Refused);
        CHECK(chain->judge({1, user, token}).kind == AuthDecision::Kind::Check);
        CHECK(chain->judge(of(user, "x")).kind == AuthDecision::Kind::Check);
    }
}

TEST_CASE("Who has no line for SCRAM is asked like who has one", "[auth]") {
    const Users users(std::string(kAlice) +
                      "\nbob:" + PasswordHash::make_scram("x", ScramHash::Sha256) + "\n");
    const auto chain = users.load();
    const auto salt = [&](const std::string& name) {
        auto exchange = ScramExchange::begin(ScramHash::Sha256, "n,,n=" + name + ",r=x");
        const std::string asked = chain->challenge(*exchange, 0);
        return asked.substr(asked.find(",s="));
    };
    CHECK(salt("bob").ends_with(",i=4096"));
    for (const char* name : {"alice", "mallory"}) {
        CHECK(salt(name) == salt(name));
        CHECK(salt(name).size() == salt("bob").size());
    }
    CHECK(salt("alice") != salt("mallory"));
}

TEST_CASE("Users of the cluster come and go while those of the file stay", "[auth]") {
    const TempDir dir;
    std::ofstream(dir.file("users")) << kAlice << "\n";
    AuthOptions options;
    options.chains = {{AuthMethod::ClusterUsers, AuthMethod::PasswordFile},
                      {AuthMethod::PasswordFile},
                      {AuthMethod::ClusterUsers}};
    options.password_file = dir.file("users");
    std::vector<AuthFault> faults;
    const auto alone = AuthChain::load(options, faults);
    REQUIRE(alone != nullptr);
    const auto of_cluster = [](const std::string& text) {
        return std::make_shared<const PasswordFile>(PasswordFile::parse(text, "x", 1).value());
    };
    const auto both = alone->with_cluster_users(of_cluster("bob:" + PasswordHash::make("b")));
    const auto bob = sign_in(*both, "bob", "b");
    REQUIRE(bob != nullptr);
    CHECK(bob->method == AuthMethod::ClusterUsers);
    CHECK(sign_in(*both, "alice", kPassword) != nullptr);
    CHECK(both->holds(*bob, 0));
    CHECK_FALSE(both->holds(*bob, 1));
    CHECK(both->holds(*bob, 2));
    CHECK_FALSE(alone->holds(*bob, 0));
    CHECK(sign_in(*alone, "bob", "b") == nullptr);
    // Where nobody is known there is nothing to hide.
    CHECK(alone->judge({2, "bob", "b"}).kind == AuthDecision::Kind::Refused);
}

TEST_CASE("A listener's own file replaces the common one, and a shared file is read once",
          "[auth]") {
    const TempDir dir;
    std::ofstream(dir.file("common")) << kAlice << "\n";
    std::ofstream(dir.file("own")) << "alice:" << PasswordHash::make("own") << "\n";
    AuthOptions options;
    options.chains.assign(3, {AuthMethod::PasswordFile});
    options.password_file = dir.file("common");
    options.listeners = {{"a"},
                         {"b", CertificateName::None, dir.file("own")},
                         {"c", CertificateName::None, dir.file("own")}};
    std::vector<AuthFault> faults;
    const auto chain = AuthChain::load(options, faults);
    REQUIRE(chain != nullptr);
    const auto proof = sign_in(*chain, "alice", kPassword);
    REQUIRE(proof != nullptr);
    CHECK_FALSE(chain->holds(*proof, 1));
    CHECK(chain->judge({1, "alice", kPassword}).check->run() == nullptr);
    CHECK(chain->judge({1, "alice", "own"}).check->run() != nullptr);
    const auto alice = [&](const char* url, uint64_t mark) {
        return chain->user(AuthMethod::PasswordFile, "alice", url, mark).value().hash.mark();
    };
    CHECK(alice("b", 0) == alice("c", 0));
    CHECK(alice("b", proof->password_mark) != alice("a", 0));
    CHECK(alice("of another node", alice("b", 0)) == alice("b", 0));
    std::ofstream(dir.file("own")) << "alice:nonsense\n";
    CHECK(AuthChain::load(options, faults) == nullptr);
    REQUIRE(faults.size() == 1);
    CHECK(faults[0].listener == 1U);
}

TEST_CASE("A chain with a faulty file does not exist", "[auth]") {
    const Users users("alice:nonsense\n");
    CHECK(users.load() == nullptr);
}

TEST_CASE("A new password in the list that is asked first ends what the old one let in", "[auth]") {
    const TempDir dir;
    std::ofstream(dir.file("users")) << kAlice << "\n";
    AuthOptions options;
    options.chains = {{AuthMethod::ClusterUsers, AuthMethod::PasswordFile}};
    options.password_file = dir.file("users");
    std::vector<AuthFault> faults;
    const auto alone = AuthChain::load(options, faults);
    REQUIRE(alone != nullptr);
    const auto stolen = sign_in(*alone, "alice", kPassword);
    REQUIRE(stolen != nullptr);
    CHECK(alone->holds(*stolen, 0));
    const auto changed = alone->with_cluster_users(std::make_shared<const PasswordFile>(
        PasswordFile::parse("alice:" + PasswordHash::make("new"), "x", 1).value()));
    CHECK_FALSE(changed->holds(*stolen, 0));
}

TEST_CASE("Stored groups allow only where the record or the option names the method", "[auth]") {
    const auto chain =
        stored_users({{"a", "!:ops,$login:psk"}, {"b", "!:ops,$login=psk"}}, {"jwt"});
    const std::vector<std::string> own{"own"};
    const auto allowing = [&](const char* name, std::optional<Login> login) {
        const Identity identity = chain->identify(name, login, own, "");
        CHECK(identity.groups.size() == 3);
        return identity.stored.allowing(identity.groups).size();
    };
    for (const Login login : {Login::Psk, Login::Jwt, Login::Configured})
        CHECK(allowing("a", login) == 3);
    CHECK(allowing("a", Login::Certificate) == 1);
    CHECK(allowing("a", std::nullopt) == 1);
    CHECK(allowing("b", Login::Psk) == 1);
}

TEST_CASE("A tombstone refuses its name for every method, also without cluster users", "[auth]") {
    const auto table = std::make_shared<const cluster::MetaUsers>(cluster::UserTable().with(
        std::vector<cluster::TextChange>{{"#removed gone", "!:ops,$login:jwt"},
                                         {"#removed alice", cluster::kRemovedFromFile},
                                         {"#removed bob", cluster::kRemovedFromFile}}));
    const Users users(std::string(kAlice) + "\n");
    for (const bool only_tombstones : {false, true}) {
        const auto chain = users.load()->with_cluster_users(
            std::make_shared<const ClusterUsers>(table, 1, nullptr, only_tombstones));
        for (const Login login : {Login::PasswordFile, Login::Certificate, Login::Psk, Login::Jwt,
                                  Login::Hook, Login::Configured}) {
            CHECK(chain->refusal("gone", login) != nullptr);
            CHECK(chain->refusal("bob", login) != nullptr);
            CHECK(chain->refusal("stranger", login) == nullptr);
        }
        CHECK(chain->refusal("alice", Login::PasswordFile) == nullptr);
    }
}

TEST_CASE("A user with a password needs leave for any other method", "[auth]") {
    const TempDir dir;
    const std::string hash = std::string(kAlice).substr(6);
    std::ofstream(dir.file("users"))
        << "plain:" << hash << "\nnamed:" << hash << ":$login:psk\nboth:" << hash << "\n";
    const std::string stored_named = hash + ":$login:psk";
    const auto table = std::make_shared<const cluster::MetaUsers>(
        cluster::UserTable().with(std::vector<cluster::TextChange>{
            {"stored", hash}, {"stored-named", stored_named}, {"both", hash}, {"bare", "!"}}));
    AuthOptions options;
    options.chains = {{AuthMethod::Certificate}, {AuthMethod::PasswordFile}};
    options.listeners = {{"a"}, {"b", CertificateName::None, dir.file("users")}};
    options.stored_groups_allow = {"certificate"};
    options.password_users_may_use = {"jwt"};
    const auto load = [&](std::vector<Login> others) {
        options.other_logins = std::move(others);
        std::vector<AuthFault> faults;
        return AuthChain::load(options, faults)
            ->with_cluster_users(std::make_shared<const ClusterUsers>(table, 1, nullptr));
    };
    const auto chain = load({Login::Certificate});
    for (const std::string name : {"plain", "named", "stored", "stored-named"}) {
        INFO(name);
        CHECK(chain->refusal(name, Login::Certificate) != nullptr);
        CHECK(chain->refusal(name, Login::Hook) != nullptr);
        CHECK((chain->refusal(name, Login::Psk) == nullptr) == name.ends_with("named"));
        CHECK(chain->refusal(name, Login::Jwt) == nullptr);
        CHECK(chain->refusal(name, Login::Configured) == nullptr);
    }
    CHECK(chain->refusal("both", Login::PasswordFile) != nullptr);
    CHECK(chain->refusal("bare", Login::Certificate) == nullptr);
    CHECK(chain->guarded_lines().size() == 3);
    CHECK(load({Login::Jwt})->guarded_lines().size() == 1);  // the line with a group
    CHECK(load({})->guarded_lines().empty());
}

TEST_CASE("A user without a password is checked against a real hash and refused", "[auth]") {
    const std::string hash = PasswordHash::make_scram("x", ScramHash::Sha256);
    const auto chain = stored_users({{"a", "!"}, {"b", "!:ops"}, {"c", "!"}, {"z", hash}});
    for (const char* name : {"a", "b", "c", "d", "e", "f"}) {
        AuthDecision decision = chain->judge({0, name, "x"});
        REQUIRE(decision.check.has_value());
        CHECK_FALSE(decision.check->outdated());  // as an empty hash would be
        CHECK(decision.check->run() == nullptr);
    }
    CHECK(stored_users({{"a", "!"}})->judge({0, "a", ""}).kind == AuthDecision::Kind::Refused);
    CHECK_FALSE(PasswordFile::parse_saved("a:!:ops\n", "users", 1).ok());
}

}  // namespace quorate::broker::test
