#include "broker/connector/opcua/server_check.h"

#include <algorithm>
#include <map>
#include <utility>

#include <fmt/format.h>

#include "broker/connector/gateway/point_check.h"
#include "broker/connector/opcua/browser.h"
#include "broker/connector/opcua/connection.h"
#include "broker/connector/opcua/heartbeat.h"
#include "broker/connector/opcua/read_plan.h"
#include "broker/connector/opcua/values.h"

namespace quorate::broker::connector::opcua {
namespace {

using gateway::system_now;

// Two have to fit into a test: that of all points, and that of the one at fault.
constexpr Milliseconds kCheckTimeout{1200};
constexpr Milliseconds kOnce = std::chrono::hours(24 * 365);
constexpr int kReopensMax = 8;

class ServerCheck {
  public:
    ServerCheck(const ServerSettings& settings, const Secrets& secrets, const Interrupt& interrupt)
        : settings_(settings),
          connection_(settings, secrets, interrupt, {}, began_ + gateway::kCheckTime),
          plan_(settings.points, {kOnce, std::min(settings.timeout, kCheckTimeout), kOnce}) {}

    [[nodiscard]] TestReport run();

  private:
    // None: it is done, or its time is up.
    [[nodiscard]] std::optional<Loss> read_in_session();
    void take_findings();

    const ServerSettings& settings_;
    const Milliseconds began_ = system_now().steady;
    Connection connection_;
    ReadPlan plan_;
    std::map<std::size_t, gateway::Sample> found_;
};

void ServerCheck::take_findings() {
    for (auto& [point, data] : plan_.take()) {
        if (!data) continue;
        found_.insert_or_assign(point, data->ok() ? sample_of(std::move(*data).value(), {})
                                                  : bad_sample(data->error().message, {}));
    }
}

std::optional<Loss> ServerCheck::read_in_session() {
    Client& client = *connection_.client();
    Heartbeat heartbeat(settings_, client);
    plan_.on_opened(system_now().steady, client);
    while (!connection_.stopped()) {
        const Milliseconds now = system_now().steady;
        Milliseconds next = heartbeat.step(now);
        if (heartbeat.fault()) return Loss{*heartbeat.fault()};
        if (heartbeat.passed()) next = std::min(next, plan_.step(now));
        take_findings();
        if (heartbeat.passed() && found_.size() == settings_.points.size()) break;
        if (client.loss()) return client.loss();
        connection_.serve(next);
        for (Reply& reply : client.take()) {
            heartbeat.on_reply(reply);
            plan_.on_reply(system_now().steady, reply);
        }
    }
    return std::nullopt;
}

TestReport ServerCheck::run() {
    if (Status status = connection_.open(); !status.ok())
        return {status.error(), connection_.untrusted()};
    while (const std::optional<Loss> loss = read_in_session()) {
        if (!loss->garbled) return {Error{ErrorCode::Unavailable, loss->cause}};
        plan_.on_lost(system_now().steady, *loss);
        take_findings();
        if (found_.size() == settings_.points.size()) break;
        if (Status status = connection_.open(); !status.ok()) {
            if (connection_.stopped()) break;
            return {status.error()};
        }
    }
    if (settings_.points.empty()) return {std::string("opened a session; there are no points")};
    Result<std::string> found =
        gateway::describe_check(settings_.table(), found_, "no answer in time");
    if (found.ok() && !settings_.polls)
        *found += found->find("; not checked: ") == std::string::npos ? "; not checked: subscribing"
                                                                      : ", subscribing";
    return {std::move(found)};
}

// Opens a new session after a value that has ended one.
class SessionSource final : public BrowseSource {
  public:
    SessionSource(Connection& connection, Listing& listing)
        : connection_(connection), listing_(listing), facts_(connection.client()->facts()) {}

    [[nodiscard]] Result<Reply> call(Request request) override {
        if (!can_go_on()) return Error{ErrorCode::Unavailable, "the listing has ended"};
        return connection_.call(std::move(request));
    }
    [[nodiscard]] bool can_go_on() override;
    [[nodiscard]] const ServerFacts& facts() const override { return facts_; }

  private:
    Connection& connection_;
    Listing& listing_;
    const ServerFacts facts_;
    int reopens_ = 0;
    bool ended_ = false;
};

bool SessionSource::can_go_on() {
    if (ended_ || !listing_.has_time(system_now().steady) || connection_.stopped()) return false;
    const std::optional<Loss> loss = connection_.client()->loss();
    if (!loss) return true;
    ended_ = !loss->garbled || ++reopens_ > kReopensMax || !connection_.open().ok() ||
             connection_.client()->facts().namespaces != facts_.namespaces;
    if (ended_) listing_.cut_short(loss->cause);
    return !ended_;
}

}  // namespace

TestReport check_server(const ServerSettings& settings, const Secrets& secrets,
                        const Interrupt& interrupt) {
    return ServerCheck(settings, secrets, interrupt).run();
}

Status list_server(const ServerSettings& settings, const BrowseContext& context, Listing& listing) {
    const std::optional<NodeAddress> from = parse_node(context.from);
    if (!from && !context.from.empty())
        return Error{ErrorCode::InvalidArgument, fmt::format("from must be {}", kNodeForms)};
    Connection connection(settings, context.secrets, context.interrupt, {}, listing.end_by());
    if (Status status = connection.open(); !status.ok()) return status;
    SessionSource source(connection, listing);
    return browse_server(source, from, context.depth, listing);
}

}  // namespace quorate::broker::connector::opcua
