// Passwords on their way from CONNECT over the pool to CONNACK.
#include <fstream>
#include <future>

#include "tests/unit/app/front_end_rig.h"
#include "tests/unit/catch.h"

namespace quorate::broker::test {
namespace {

// Her password is "horse".
constexpr const char* kAlice =
    "alice:$7$101$SCXGIF6vSdhdAZcR$Uo2CUT"
    "o/fyCzhAWJreqBnSD/vh0mgafuj7FOEKTj/Rj4wKdpjHRKjAOFqGY+A1cHHm+gFqArDSZ9WqVPtWQj6w==\n";
// Nobody knows his.
const std::string kBob = "bob:$6$c2FsdHNhbHQ=$" + std::string(86, 'A') + "==\n";

std::shared_ptr<const AuthChain> chain_of(const std::string& users) {
    const TempDir dir;
    std::ofstream(dir.file("users")) << users;
    std::vector<AuthFault> faults;
    AuthOptions options;
    options.chains = {{AuthMethod::PasswordFile}};
    options.password_file = dir.file("users");
    auto chain = AuthChain::load(options, faults);
    REQUIRE(chain != nullptr);
    return chain;
}

FrontEndOptions with_users(WorkPool& pool, const std::string& users = kAlice) {
    FrontEndOptions options;
    options.auth = chain_of(users);
    options.passwords = &pool;
    return options;
}

// A pool of one thread that is busy until it is let go.
class BusyPool {
  public:
    explicit BusyPool(std::size_t waiting_max) : pool_("passwords", 1, waiting_max) {
        REQUIRE(pool_.submit([this] {
            begun_.set_value();
            go_.get_future().wait();
        }));
        begun_.get_future().wait();
    }
    ~BusyPool() { let_go(); }
    BusyPool(const BusyPool&) = delete;
    BusyPool& operator=(const BusyPool&) = delete;
    void let_go() {
        if (!std::exchange(gone_, true)) go_.set_value();
    }
    [[nodiscard]] WorkPool& pool() { return pool_; }

  private:
    std::promise<void> begun_;
    std::promise<void> go_;
    bool gone_ = false;
    WorkPool pool_;  // last: its thread uses what stands above
};

}  // namespace

TEST_CASE("A client with the right password attaches as the user that it proved to be", "[auth]") {
    WorkPool pool("passwords", 1, 8);
    FrontEndRig rig(with_users(pool));
    auto client = rig.open();
    client->send("CONNECT v5 clean id=c user=alice pass=horse");
    const auto attach = rig.command("attach");
    CHECK(std::get<cluster::Attach>(attach.body()).identity == "alice");
    CHECK(rig.metrics.value<Metric::Auth>(AuthResult::PasswordAccepted) == 1);
    pool.stop();
}

TEST_CASE("A session that is nobody's is left to a user only where all listeners are known",
          "[auth][G9]") {
    const bool among_others = GENERATE(false, true);
    WorkPool pool("passwords", 1, 8);
    FrontEndRig rig(with_users(pool), among_others);
    auto client = rig.open();
    client->send("CONNECT v5 expiry=100 id=c user=alice pass=horse");
    const auto attach = rig.command("attach");
    CHECK(std::get<cluster::Attach>(attach.body()).adopts == !among_others);
    pool.stop();
}

TEST_CASE("A wrong password is refused with 0x86, and counts for a client that is gone", "[auth]") {
    BusyPool busy(8);
    FrontEndRig rig(with_users(busy.pool()));
    rig.status.auth_failures.set_rate(2, std::chrono::minutes(1));
    auto hasty = rig.open();
    hasty->send("CONNECT v5 clean id=h user=alice pass=wrong");
    REQUIRE(rig.until([&] { return busy.pool().waiting() == 1; }));
    hasty->socket().break_off();
    REQUIRE(rig.until([&] { return rig.front_end.clients() == 0; }));
    busy.let_go();
    REQUIRE(rig.until(
        [&] { return rig.metrics.value<Metric::Auth>(AuthResult::PasswordRefused) == 1; }));
    auto patient = rig.open();
    patient->send("CONNECT v5 clean id=p user=alice pass=other");
    CHECK(patient->receive(1).at(0).starts_with("CONNACK 0x86"));
    auto banned = rig.open();
    banned->send("CONNECT v5 clean id=b user=alice pass=horse");
    CHECK(banned->receive(1).at(0).starts_with("CONNACK 0x8A"));
    CHECK(rig.no_command());
    busy.pool().stop();
}

TEST_CASE("The password of a client that gave up waiting is not checked", "[auth]") {
    BusyPool busy(8);
    FrontEndRig rig(with_users(busy.pool()));
    auto tired = rig.open();
    tired->send("CONNECT v5 clean id=t user=alice pass=wrong");
    REQUIRE(rig.until([&] { return busy.pool().waiting() == 1; }));
    rig.clock.skip(std::chrono::seconds(2));
    rig.turn();
    tired->socket().break_off();
    REQUIRE(rig.until([&] { return rig.front_end.clients() == 0; }));
    auto next = rig.open();
    next->send("CONNECT v5 clean id=n user=alice pass=horse");
    REQUIRE(rig.until([&] { return busy.pool().waiting() == 2; }));
    busy.let_go();
    static_cast<void>(rig.command("attach"));
    CHECK(rig.metrics.value<Metric::Auth>(AuthResult::PasswordRefused) == 0);
    busy.pool().stop();
}

TEST_CASE("Many guesses at once tell no more than as many one after the other", "[auth]") {
    BusyPool busy(8);
    FrontEndRig rig(with_users(busy.pool()));
    rig.status.auth_failures.set_rate(2, std::chrono::minutes(1));
    std::vector<std::unique_ptr<FrontEndRig::Mqtt>> clients;
    for (const char* password : {"wrong", "cow", "horse"}) {
        clients.push_back(rig.open());
        clients.back()->send("CONNECT v5 clean id=" + std::string(password) +
                             " user=alice pass=" + password);
        REQUIRE(rig.until([&] { return busy.pool().waiting() == clients.size(); }));
    }
    busy.let_go();
    CHECK(clients[0]->receive(1).at(0).starts_with("CONNACK 0x86"));
    CHECK(clients[1]->receive(1).at(0).starts_with("CONNACK 0x86"));
    CHECK(clients[2]->receive(1).at(0).starts_with("CONNACK 0x8A"));
    CHECK(rig.no_command());
    busy.pool().stop();
}

TEST_CASE("Who connects too often waits, and a stranger cannot use up what he may", "[auth]") {
    WorkPool pool("passwords", 1, 8);
    FrontEndOptions options = with_users(pool);
    options.connects = 2;
    FrontEndRig rig(options);
    const auto connect = [&](const std::string& password) {
        auto client = rig.open();
        client->send("CONNECT v5 clean id=c user=alice pass=" + password);
        return client;
    };
    for (int i = 0; i < 4; ++i)
        CHECK(connect("wrong")->receive(1).at(0).starts_with("CONNACK 0x86"));
    const auto first = connect("horse");
    const auto second = connect("horse");
    for (const auto& client : {first.get(), second.get()}) {
        rig.answer(rig.command("attach").token, FrontEndRig::attached(false));
        CHECK(client->receive(1).at(0).starts_with("CONNACK 0x00"));
    }
    CHECK(connect("horse")->receive(1).at(0).starts_with("CONNACK 0x8A"));
    pool.stop();
}

TEST_CASE("When too many passwords wait, further clients are told to come later", "[auth]") {
    BusyPool busy(1);
    FrontEndRig rig(with_users(busy.pool()));
    auto first = rig.open();
    first->send("CONNECT v5 clean id=1 user=alice pass=horse");
    REQUIRE(rig.until([&] { return busy.pool().waiting() == 1; }));
    auto second = rig.open();
    second->send("CONNECT v5 clean id=2 user=alice pass=horse");
    CHECK(second->receive(1).at(0).starts_with("CONNACK 0x89"));
    busy.let_go();
    static_cast<void>(rig.command("attach"));
    busy.pool().stop();
}

TEST_CASE("Anonymous clients are disconnected when only users are let in any more", "[auth]") {
    WorkPool pool("passwords", 1, 8);
    FrontEndOptions options = with_users(pool);
    options.anonymous_at = {true};
    FrontEndRig rig(options);
    const auto client = rig.open();
    client->send("CONNECT v5 clean id=c will=t:bye");
    rig.answer(rig.command("attach").token, FrontEndRig::attached(false));
    REQUIRE(client->receive(1).at(0).starts_with("CONNACK 0x00"));
    options.anonymous_at = {false};
    rig.front_end.reconfigure(options);
    CHECK(client->receive(1).at(0).starts_with("DISCONNECT 0x87"));
    const auto detached = rig.command("detached");
    CHECK(std::get<cluster::Detached>(detached.body()).how == cluster::DetachHow::Normal);
    pool.stop();
}

TEST_CASE("A user who is taken out of the file is disconnected, others stay", "[auth]") {
    WorkPool pool("passwords", 1, 8);
    FrontEndOptions options = with_users(pool, kAlice + kBob);
    FrontEndRig rig(options);
    auto client = rig.open();
    client->send("CONNECT v5 clean id=c user=alice pass=horse");
    rig.answer(rig.command("attach").token, FrontEndRig::attached(false));
    REQUIRE(client->receive(1).at(0).starts_with("CONNACK 0x00"));
    options.auth = chain_of("# one less\n" + std::string(kAlice));
    rig.front_end.reconfigure(options);
    client->send("PINGREQ");
    CHECK(client->receive(1).at(0) == "PINGRESP");
    options.auth = chain_of(kBob);
    rig.front_end.reconfigure(options);
    CHECK(client->receive(1).at(0).starts_with("DISCONNECT 0x87"));
    pool.stop();
}

}  // namespace quorate::broker::test
