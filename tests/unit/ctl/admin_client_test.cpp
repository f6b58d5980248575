#include "broker/ctl/admin_client.h"

#include <fstream>

#include <grpcpp/grpcpp.h>
#include <quorate/v1/admin.grpc.pb.h>
#include <quorate/v1/nodes.grpc.pb.h>

#include "broker/ctl/files.h"
#include "tests/unit/catch.h"
#include "tests/unit/storage/temp_dir.h"

namespace quorate::ctl {
namespace {

// A server that knows two methods.
class OlderAdmin final : public v1::Admin::Service {
    grpc::Status ClusterStatus(grpc::ServerContext* /*context*/,
                               const v1::ClusterStatusRequest* /*request*/,
                               v1::ClusterStatusReply* /*reply*/) override {
        return grpc::Status::OK;
    }
    grpc::Status NodeList(grpc::ServerContext* /*context*/, const v1::NodeListRequest* /*request*/,
                          v1::NodeListReply* reply) override {
        v1::Node& node = *reply->add_nodes();
        node.set_id(5);
        node.set_name("n4");
        return grpc::Status::OK;
    }
};

AdminClient client_of(const std::vector<std::string>& servers) {
    Endpoint endpoint;
    endpoint.servers = servers;
    return {endpoint, std::chrono::seconds(60)};
}

TEST_CASE("a failed call says which address is wrong and what to do", "[ctl]") {
    const test::TempDir directory;
    const std::string absent = "unix:" + directory.path() + "/absent";
    const std::string address = "unix:" + directory.path() + "/socket";
    v1::GroupListReply reply;
    const auto unreachable = client_of({absent}).call({"Admin.GroupList"}, reply);
    REQUIRE(unreachable);
    CHECK(unreachable->code == ExitCode::Unavailable);
    CHECK(unreachable->text.starts_with("cannot reach the admin API at " + absent));
    CHECK(unreachable->text.find("QUORATECTL_SERVER") != std::string::npos);
    CHECK(unreachable->text.find("last error") == std::string::npos);

    for (const bool is_admin : {false, true}) {
        OlderAdmin admin;
        v1::Nodes::Service other;
        const std::string at = address + (is_admin ? "-admin" : "-other");
        grpc::ServerBuilder builder;
        builder.AddListeningPort(at, grpc::InsecureServerCredentials());
        builder.RegisterService(is_admin ? static_cast<grpc::Service*>(&admin) : &other);
        const auto server = builder.BuildAndStart();
        REQUIRE(server != nullptr);
        AdminClient client = client_of({absent, at});
        const auto refusal = client.call({"Admin.GroupList"}, reply);
        REQUIRE(refusal);
        CHECK(refusal->text.starts_with(at +
                                        (is_admin ? " runs an older" : " is not an admin port")));
        CHECK(client.node_name(5) == (is_admin ? "n4" : "5"));
    }
}

TEST_CASE("output goes into a directory or to a new file, never over an existing one", "[ctl]") {
    const test::TempDir directory;
    const auto path_for = [](const std::string& file) {
        Request request;
        request.file = file;
        const Answer<std::string> path = output_path(request, "name");
        return std::holds_alternative<Refusal>(path) ? "refused" : std::get<std::string>(path);
    };
    const std::string file = directory.path() + "/new";
    CHECK(path_for(directory.path()) == directory.path() + "/name");
    CHECK(path_for(file) == file);
    CHECK(path_for(file + "/") == "refused");
    std::ofstream(file) << "kept";
    CHECK(path_for(file) == "refused");
    CHECK(std::get<std::string>(read_input(file, 4)) == "kept");
    CHECK(std::holds_alternative<Refusal>(read_input(file, 3)));
}

}  // namespace
}  // namespace quorate::ctl
