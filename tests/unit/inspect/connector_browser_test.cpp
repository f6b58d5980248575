#include "broker/inspect/connector_browser.h"

#include <array>
#include <atomic>
#include <thread>

#include <quorate/v1/connectors.pb.h>
#include <quorate/v1/inspect.pb.h>

#include <yaml-cpp/yaml.h>

#include "broker/inspect/browse_reply.h"
#include "tests/unit/catch.h"

namespace quorate::broker {
namespace {

using namespace std::literals;
using connector::BrowseEntry;
using connector::Listing;

// The listings that waited for their interrupt, and got it.
std::atomic<std::size_t> interrupted{0};

void await_interrupt() {
    while (interrupted == 0)
        std::this_thread::yield();
}

// `from` is its script: it lists an entry if that has "list", and then hangs or fails.
class ScriptedDriver final : public connector::Driver {
  public:
    connector::SessionPlan plan() const override { return {}; }
    std::string target() const override { return "the press"; }
    void run(const connector::RunContext&) const override {}
    Result<std::string> test(const connector::Secrets&,
                             const connector::Interrupt&) const override {
        return std::string();
    }
    Status browse(const connector::BrowseContext& context, Listing& listing) const override {
        if (context.from.starts_with("list")) listing.add({"oven"});
        if (context.from.ends_with("fail")) return Error{ErrorCode::Io, "refused \xFF"};
        if (!context.from.ends_with("hang")) return {};
        while (!context.interrupt.requested())
            static_cast<void>(context.interrupt.wait(-1, 0, 1s));
        ++interrupted;
        return Error{ErrorCode::Unavailable, "interrupted"};
    }
};

std::unique_ptr<connector::Driver> read_scripted(connector::Section& definition,
                                                 const connector::Settings& settings) {
    static_cast<void>(definition.section("scripted"));
    if (settings.needs_points) definition.fail("scripted", "it has no points");
    return std::make_unique<ScriptedDriver>();
}

struct BrowsingNode {
    explicit BrowsingNode(ConnectorBrowser::Timing timing = {1ms, 1h, 1h})
        : browser(secrets, kinds, timing) {
        interrupted = 0;
    }

    Result<v1::ConnectorBrowsePart> ask(uint64_t id, const std::string& script = "",
                                        bool cancel = false) {
        v1::ConnectorBrowseQuestion question;
        question.set_id(id);
        question.set_from(script);
        question.set_cancel(cancel);
        if (!script.empty()) question.set_text("connectors: {press: {scripted: {}}}");
        const auto answer = std::make_shared<std::promise<Result<v1::ConnectorBrowsePart>>>();
        auto answered = answer->get_future();
        browser.ask(question, [answer](const auto& got) { answer->set_value(got); });
        return answered.get();
    }
    v1::ConnectorBrowsePart finish(uint64_t id, const std::string& script) {
        auto part = ask(id, script);
        while (part.ok() && !part->done())
            part = ask(id);
        INFO((part.ok() ? "" : part.error().message));
        REQUIRE(part.ok());
        return *part;
    }

    const connector::Secrets secrets{""};
    const std::array<connector::Kind, 1> kinds{
        {{"scripted", connector::Queues::Commands, read_scripted, ""}}};
    ConnectorBrowser browser;
};

v1::ConnectorBrowseReply reply_with_points(const std::string& node, int count = 1) {
    Listing listing(0ms);
    for (int i = 0; i < count; ++i)
        listing.add({.address = "a", .name = "n\xC3", .point_keys = {{"node", node}, {"b", "1"}}});
    v1::ConnectorBrowseReply reply;
    fill_browse_reply(listing, reply);
    return reply;
}

TEST_CASE("a listing is fetched once, and keeps its entries if the far side fails", "[inspect]") {
    BrowsingNode node;
    CHECK(node.finish(1, "list").reply().entries(0).address() == "oven");
    CHECK_FALSE(node.ask(1).ok());
    CHECK(node.finish(2, "fail").failure() == "refused ?");
    const v1::ConnectorBrowseReply partial = node.finish(3, "list, fail").reply();
    CHECK(partial.entries_size() == 1);
    CHECK(partial.incomplete() == "refused ?");
}

TEST_CASE("jobs are limited, and a cancelled one is interrupted and makes room", "[inspect]") {
    BrowsingNode node;
    for (uint64_t id = 1; id <= ConnectorBrowser::kJobsMax; ++id)
        CHECK_FALSE(node.ask(id, "hang")->done());
    CHECK(node.ask(9, "hang").error().message.starts_with("too many"));
    CHECK(node.ask(2, "", true).ok());
    await_interrupt();
    CHECK_FALSE(node.ask(2).ok());
    CHECK(node.ask(1).ok());
    while (!node.ask(9, "hang").ok())
        std::this_thread::yield();
    node.browser.stop();
    CHECK(interrupted == ConnectorBrowser::kJobsMax + 1);
    CHECK(node.ask(1).error().message == "the node is shutting down");
}

TEST_CASE("a job that nobody asks for is interrupted and forgotten", "[inspect]") {
    BrowsingNode node({1ms, 5ms, 1h});
    CHECK(node.ask(1, "hang").ok());
    await_interrupt();
    CHECK_FALSE(node.ask(1).ok());
}

TEST_CASE("a driver that overruns its time is interrupted, and its entries stay", "[inspect]") {
    BrowsingNode node({1ms, 1h, 5ms});
    CHECK(node.finish(1, "hang").failure() == "the press did not answer within 30 s");
    const v1::ConnectorBrowseReply partial = node.finish(2, "list, hang").reply();
    CHECK(partial.entries_size() == 1);
    CHECK(partial.incomplete() == "the press did not answer within 30 s");
}

TEST_CASE("the keys of a point are YAML for exactly its address, or it is no point", "[inspect]") {
    for (const char* node : {"s=\"}, write: {max_age: 1s}", "a\\\n\t\x1b\x7f #", "${topic}", "null",
                             "\xC2\x85\xC2\xA0\xE2\x80\xA8\xEF\xBB\xBF \xF0\x9F\x94\xA5"}) {
        const auto entry = reply_with_points(node).entries(0);
        const YAML::Node keys = YAML::Load("{" + entry.point_keys() + "}");
        REQUIRE(keys.size() == 2);
        CHECK(keys["node"].Scalar() == node);
        CHECK(entry.point_keys().find('\n') == std::string::npos);
        CHECK(entry.name() == "n?");
    }
    for (const std::string& node : {"\xFF"s, "a\0b"s, "\xEF\xBF\xBF"s}) {
        const auto entry = reply_with_points(node).entries(0);
        CHECK((entry.point_keys() + entry.point_name()).empty());
        CHECK_FALSE(entry.error().empty());
    }
}

TEST_CASE("a reply that escapes have made too large is cut short", "[inspect]") {
    const v1::ConnectorBrowseReply reply = reply_with_points(std::string(100'000, '\\'), 25);
    CHECK(reply.entries_size() == 18);
    CHECK_FALSE(reply.incomplete().empty());
}

}  // namespace
}  // namespace quorate::broker
