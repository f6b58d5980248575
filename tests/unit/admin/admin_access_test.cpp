#include "broker/admin/admin_access.h"

#include <chrono>
#include <fstream>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/grpcpp.h>
#include <quorate/v1/admin.grpc.pb.h>
#include <quorate/v1/health.grpc.pb.h>
#include <quorate/v1/upkeep.pb.h>

#include <fmt/format.h>

#include "broker/admin/admin_gate.h"
#include "broker/admin/admin_server.h"
#include "tests/unit/admin/fake_target.h"
#include "tests/unit/catch.h"
#include "tests/unit/storage/temp_dir.h"

using namespace quorate;
using namespace quorate::broker;

namespace {

const std::string kToken = "0123456789abcdef0123456789abcdef";
const std::string kHash = "3eb1bd439947eb762998e566ccc2e099c791118b2f40579cc4f7da2b5061b7f9";

auto error_logger() {
    LogOptions quiet;
    quiet.level = LogLevel::Error;
    auto logger = Logger::open(quiet);
    REQUIRE(logger.ok());
    return std::move(*logger);
}

// A service that knows one token, and whose cluster fails whoever asks it anything.
std::unique_ptr<AdminServer> serve(Logger& logger, const std::string& line,
                                   AdminOptions options = {}) {
    const test::TempDir folder;  // the file is read once
    const std::string file = folder.path() + "/tokens";
    std::ofstream(file) << line;
    options.listen = "127.0.0.1:0";
    options.tokens_file = file;
    static FakeTarget cluster;
    auto opened = AdminServer::open(options, cluster.target(), Log(logger, "admin"));
    REQUIRE(opened.ok());
    return std::move(*opened);
}

// Calls a method of whatever kind. Without a service, it is one of Admin.
grpc::StatusCode call(uint16_t port, const std::string& method, const std::string& token,
                      const std::string& request = "") {
    const auto channel = grpc::CreateChannel("127.0.0.1:" + std::to_string(port),
                                             grpc::InsecureChannelCredentials());
    grpc::GenericStub stub(channel);
    grpc::ClientContext context;
    context.set_deadline(std::chrono::system_clock::now() + std::chrono::seconds(20));
    if (!token.empty()) context.AddMetadata("authorization", "Bearer " + token);
    grpc::CompletionQueue queue;
    const auto next = [&queue] {
        void* tag = nullptr;
        bool ok = false;
        return queue.Next(&tag, &ok) && ok;
    };
    const std::string path = method.contains('/') ? "/" + method : "/quorate.v1.Admin/" + method;
    const auto stream = stub.PrepareCall(&context, path, &queue);
    stream->StartCall(nullptr);
    next();
    const grpc::Slice bytes(request);
    stream->WriteLast(grpc::ByteBuffer(&bytes, 1), grpc::WriteOptions(), nullptr);
    next();
    grpc::ByteBuffer answer;
    stream->Read(&answer, nullptr);
    next();
    grpc::Status status;
    stream->Finish(&status, nullptr);
    next();
    return status.error_code();
}

}  // namespace

TEST_CASE("a token has the role of its line, and no other token has any", "[admin]") {
    const auto tokens = AdminTokens::parse("# who\n\nops:operate:" + kHash + "\r\n", "file");
    REQUIRE(tokens.ok());
    REQUIRE(tokens->find(kToken) != nullptr);
    CHECK(tokens->find(kToken)->name == "ops");
    CHECK(tokens->find(kToken)->role == AdminRole::Operate);
    CHECK(tokens->find("") == nullptr);
    CHECK(tokens->find(kToken + " ") == nullptr);
}

TEST_CASE("inspect and operate each include read, and not each other", "[admin]") {
    const auto tokens = AdminTokens::parse("support:inspect:" + kHash + "\n", "file");
    REQUIRE(tokens.ok());
    CHECK(tokens->find(kToken)->role == AdminRole::Inspect);
    using enum AdminRole;
    const auto included_in = [](AdminRole held) {
        std::string out;
        for (const AdminRole needed : {Read, Inspect, Operate, Admin}) {
            if (includes(held, needed)) out += std::string(to_string(needed)) + " ";
        }
        return out;
    };
    CHECK(included_in(Read) == "read ");
    CHECK(included_in(Inspect) == "read inspect ");
    CHECK(included_in(Operate) == "read operate ");
    CHECK(included_in(Admin) == "read inspect operate admin ");
}

TEST_CASE("a file of tokens may have blanks and comments, and repeats are reported", "[admin]") {
    const auto tokens = AdminTokens::parse(
        "ops:read:" + std::string(64, 'A') + "\n\tops : Admin : " + kHash + "  # new: May\n",
        "file");
    REQUIRE(tokens.ok());
    REQUIRE(tokens->find(kToken) != nullptr);
    CHECK(tokens->find(kToken)->role == AdminRole::Admin);
    CHECK(tokens->warnings().at(0).starts_with("file:2: line 1 has the same name"));
}

TEST_CASE("a damaged line of the file of tokens is named, and shows nothing of it", "[admin]") {
    for (const std::string& line :
         {std::string("ops"), "ops:root:" + kHash, ":read:" + kHash, "ops:read:" + kHash + "0",
          "ops:read:" + kHash.substr(1) + "g", std::string("ops:read:"), std::string("::")}) {
        CAPTURE(line);
        const auto tokens = AdminTokens::parse("\n" + line + "\n", "tokens");
        REQUIRE_FALSE(tokens.ok());
        CHECK(tokens.error().message.starts_with("tokens:2: expected "));
    }
}

TEST_CASE("no method of the service does anything for somebody without a token", "[admin]") {
    const auto logger = error_logger();
    const auto server = serve(*logger, "watch:read:" + kHash + "\n");
    const auto* service =
        google::protobuf::DescriptorPool::generated_pool()->FindServiceByName("quorate.v1.Admin");
    REQUIRE(service != nullptr);
    for (int i = 0; i < service->method_count(); ++i) {
        const std::string method = service->method(i)->name();
        CAPTURE(method);
        CHECK(call(server->port(), method, "") == grpc::StatusCode::UNAUTHENTICATED);
        CHECK(call(server->port(), method, "another") == grpc::StatusCode::UNAUTHENTICATED);
    }
    CHECK(call(server->port(), "UserList", kToken) == grpc::StatusCode::OK);
    for (const char* method : {"NodeDrain", "NodeUndrain", "NodeDecommission", "NodeForget",
                               "UserPut", "UserSetPassword", "UserRemove"}) {
        CAPTURE(method);
        CHECK(call(server->port(), method, kToken) == grpc::StatusCode::PERMISSION_DENIED);
    }
}

TEST_CASE("every method of the admin services has a row, and is behind the gate", "[admin]") {
    const auto logger = error_logger();
    const auto server = serve(*logger, "watch:read:" + kHash + "\n");
    std::set<std::string> services;
    for (const AdminMethod& row : admin_methods())
        services.emplace(row.name.substr(0, row.name.find('/')));
    std::size_t methods = 0;
    for (const std::string& name : services) {
        const auto* service = google::protobuf::DescriptorPool::generated_pool()->FindServiceByName(
            "quorate.v1." + name);
        REQUIRE(service != nullptr);
        for (int i = 0; i < service->method_count(); ++i, ++methods) {
            const std::string method = name + "/" + service->method(i)->name();
            CAPTURE(method);
            CHECK(find_admin_method(method) != nullptr);
            CHECK(call(server->port(), "quorate.v1." + method, "") ==
                  grpc::StatusCode::UNAUTHENTICATED);
        }
    }
    CHECK(methods == admin_methods().size());
}

TEST_CASE("a method without a row is refused even to an administrator", "[admin]") {
    // It would answer UNIMPLEMENTED.
    using Unlisted = grpc::health::v1::Health;
    const auto logger = error_logger();
    const auto tokens = AdminTokens::parse("ops:admin:" + kHash, "file");
    const AdminAccess access(tokens.value(), {});
    AdminGate gate(access, {}, Log(*logger, "admin"));
    CallMeter meter;
    grpc::ServerBuilder builder;
    int port = 0;
    builder.AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(), &port);
    std::vector<AdminService> services;
    services.push_back(make_admin_service<Unlisted, Unlisted::Service>());
    gate.offer(std::move(services), meter, builder);
    const auto server = builder.BuildAndStart();
    REQUIRE(server != nullptr);
    CHECK(call(static_cast<uint16_t>(port), "grpc.health.v1.Health/Check", kToken) ==
          grpc::StatusCode::PERMISSION_DENIED);
}

TEST_CASE("a call is audited once, with its subject, before it is answered", "[admin]") {
    std::mutex mutex;
    std::string entries;
    AdminOptions options;
    options.audit = [&](const AdminAct& act) {
        const std::lock_guard lock(mutex);
        entries += fmt::format("{}|{}|{}|{}", act.who, act.act, act.on, act.admitted);
    };
    const auto logger = error_logger();
    const auto server = serve(*logger, "ops:operate:" + kHash + "\n", options);
    const auto audited = [&](const char* method, const google::protobuf::Message& request,
                             const std::string& token = kToken) {
        call(server->port(), method, token, request.SerializeAsString());
        const std::lock_guard lock(mutex);
        return std::exchange(entries, {});
    };
    v1::NodeOrderRequest order;
    order.set_node("n2");
    CHECK(audited("NodeDrain", order) == "token ops|node drain|n2|true");
    order.set_dry_run(true);
    CHECK(audited("NodeForget", order) == "token ops|node forget (dry run)|n2|false");
    CHECK(audited("UserList", v1::UserListRequest()).empty());
    CHECK(audited("UserList", v1::UserListRequest(), "") == "|look||false");
    CHECK(audited("BackupCreate", v1::BackupCreateRequest()) == "token ops|backup create||false");
    v1::UserPutRequest user;
    user.set_line("ann:secret");
    CHECK(audited("UserPut", user) == "token ops|user put|ann|false");
    v1::OptionSetRequest option;
    option.add_set("log.level=debug");
    option.set_node("n1");
    CHECK(audited("quorate.v1.Upkeep/OptionSet", option) == "token ops|config set|n1|true");
    option.add_set("auth.allow_anonymous=true");
    CHECK(audited("quorate.v1.Upkeep/OptionSet", option) == "token ops|config set|n1|false");
}
