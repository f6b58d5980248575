#include "broker/admin/admin_access.h"

#include <chrono>
#include <fstream>
#include <memory>
#include <string>
#include <utility>

#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/grpcpp.h>
#include <quorate/v1/admin.pb.h>

#include "broker/admin/admin_server.h"
#include "tests/unit/admin/fake_target.h"
#include "tests/unit/catch.h"
#include "tests/unit/storage/temp_dir.h"

using namespace quorate;
using namespace quorate::broker;

namespace {

const std::string kToken = "0123456789abcdef0123456789abcdef";
const std::string kHash = "3eb1bd439947eb762998e566ccc2e099c791118b2f40579cc4f7da2b5061b7f9";

// A service that knows one token, and whose cluster fails whoever asks it anything.
std::unique_ptr<AdminServer> serve(Logger& logger, const std::string& line) {
    const test::TempDir folder;  // the file is read once
    const std::string file = folder.path() + "/tokens";
    std::ofstream(file) << line;
    AdminOptions options;
    options.listen = "127.0.0.1:0";
    options.tokens_file = file;
    static FakeTarget cluster;
    auto opened = AdminServer::open(options, cluster.target(), Log(logger, "admin"));
    REQUIRE(opened.ok());
    return std::move(*opened);
}

// Calls a method of whatever kind with an empty message.
grpc::StatusCode call(uint16_t port, const std::string& method, const std::string& token) {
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
    const auto stream = stub.PrepareCall(&context, "/quorate.v1.Admin/" + method, &queue);
    stream->StartCall(nullptr);
    next();
    const grpc::Slice nothing;
    stream->WriteLast(grpc::ByteBuffer(&nothing, 1), grpc::WriteOptions(), nullptr);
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
    LogOptions quiet;
    quiet.level = LogLevel::Error;
    auto logger = Logger::open(quiet);
    REQUIRE(logger.ok());
    const auto server = serve(**logger, "watch:read:" + kHash + "\n");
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
