#include "broker/hook/auth_hook.h"

#include <atomic>
#include <future>
#include <thread>

#include <grpcpp/grpcpp.h>
#include <quorate/v1/hook.grpc.pb.h>

#include "tests/unit/access/rights.h"
#include "tests/unit/catch.h"

namespace quorate::broker {
namespace {

// An operator's service: knows one user, and is slow for another.
class Service final : public v1::AuthHook::Service {
  public:
    Service() {
        grpc::ServerBuilder builder;
        builder.AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(), &port_);
        builder.RegisterService(this);
        server_ = builder.BuildAndStart();
        REQUIRE(server_ != nullptr);
    }
    ~Service() override { stop(); }
    void stop() {
        slow_.store(false);
        if (server_ != nullptr) server_->Shutdown(std::chrono::system_clock::now());
        server_ = nullptr;
    }

    grpc::Status Authenticate(grpc::ServerContext* context, const v1::HookQuestion* question,
                              v1::HookAnswer* answer) override {
        ++asked;
        while (question->username() == "slow" && slow_ && !context->IsCancelled())
            std::this_thread::yield();
        answer->set_allowed(question->password() == "right" && question->address() == "192.0.2.1");
        answer->add_groups("devices");
        answer->set_valid_s(60);
        answer->mutable_access()->add_publish("up/" + question->client_id());
        return grpc::Status::OK;
    }

    [[nodiscard]] std::string target() const { return "127.0.0.1:" + std::to_string(port_); }

    std::atomic<int> asked{0};

  private:
    std::atomic<bool> slow_{true};
    int port_ = 0;
    std::unique_ptr<grpc::Server> server_;
};

class Rig {
  public:
    explicit Rig(std::chrono::milliseconds timeout = std::chrono::seconds(20),
                 std::chrono::milliseconds failure_expiry = {}) {
        auto logger = Logger::open({});
        REQUIRE(logger.ok());
        logger_ = std::move(logger).value();
        HookOptions options;
        options.target = service.target();
        options.timeout = timeout;
        options.failure_expiry = failure_expiry;
        auto opened = AuthHook::open(options, Log(*logger_, "hook"));
        REQUIRE(opened.ok());
        hook = std::move(opened).value();
    }

    [[nodiscard]] std::future<HookVerdict> begin(const std::string& name,
                                                 const std::string& password) const {
        HookClient client;
        client.client_id = "c";
        client.username = name;
        client.password = SecretText(password);
        client.address = "192.0.2.1";
        auto told = std::make_shared<std::promise<HookVerdict>>();
        REQUIRE(hook->ask(std::move(client),
                          [told](HookVerdict got) { told->set_value(std::move(got)); }));
        return told->get_future();
    }
    [[nodiscard]] HookVerdict ask(const std::string& name, const std::string& password) const {
        return begin(name, password).get();
    }

    Service service;

  private:
    std::unique_ptr<Logger> logger_;

  public:
    std::unique_ptr<AuthHook> hook;
};

}  // namespace

TEST_CASE("the service says who a client is and what it may do", "[auth]") {
    const Rig rig;
    const HookVerdict good = rig.ask("alice", "right");
    REQUIRE(good.proof != nullptr);
    CHECK(good.proof->username == "alice");
    CHECK(good.proof->method == AuthMethod::Hook);
    CHECK(good.proof->groups == std::vector<std::string>{"devices"});
    CHECK(rights::writes(*good.proof->access, "up/c"));
    CHECK(good.proof->ends_at.has_value());
    const HookVerdict bad = rig.ask("alice", "wrong");
    CHECK(bad.answered);
    CHECK(bad.proof == nullptr);
    CHECK(rig.ask("", "right").proof == nullptr);  // nobody has no name
}

TEST_CASE("whom it let in is remembered while it is away, everybody else is refused", "[auth]") {
    Rig rig;
    CHECK(rig.ask("alice", "right").proof != nullptr);
    CHECK(rig.ask("alice", "right").proof != nullptr);
    CHECK(rig.service.asked == 1);
    rig.service.stop();
    CHECK(rig.ask("alice", "right").proof != nullptr);
    const HookVerdict other = rig.ask("bob", "right");
    CHECK_FALSE(other.answered);
    CHECK(other.proof == nullptr);
    CHECK(rig.hook->failing());
    rig.hook->forget();
    CHECK_FALSE(rig.ask("alice", "right").answered);
}

TEST_CASE("an answer that takes too long is none", "[auth]") {
    const Rig rig(std::chrono::milliseconds(100));
    CHECK_FALSE(rig.ask("slow", "right").answered);
    CHECK(rig.hook->failing());
}

TEST_CASE("a failure expires if no request follows it", "[auth]") {
    const Rig rig(std::chrono::milliseconds(100), std::chrono::milliseconds(1));
    CHECK_FALSE(rig.ask("slow", "right").answered);
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(10);
    while (rig.hook->failing() && std::chrono::steady_clock::now() < deadline)
        std::this_thread::yield();
    CHECK_FALSE(rig.hook->failing());
}

TEST_CASE("once it has stopped nobody is called back", "[auth]") {
    const Rig rig;
    auto waits = rig.begin("slow", "right");
    rig.hook->stop();
    CHECK(waits.wait_for(std::chrono::seconds(0)) == std::future_status::ready);
    CHECK_FALSE(waits.get().answered);
    CHECK_FALSE(rig.hook->ask(HookClient(), [](HookVerdict) {}));
}

}  // namespace quorate::broker
