#include "broker/connector/opcua/opcua.h"

#include <algorithm>
#include <array>
#include <utility>

#include <poll.h>

#include "broker/connector/opcua/connection.h"
#include "broker/connector/opcua/gateway.h"
#include "broker/connector/opcua/server_check.h"
#include "proto/base/environment.h"
#include "proto/base/url_text.h"

namespace quorate::broker::connector {
namespace opcua {
namespace {

// One attachment: the I/O around a Gateway.
class GatewayRun {
  public:
    GatewayRun(const ServerSettings& settings, const RunContext& context)
        : context_(context),
          gateway_(settings, {context.settings, context.session, context.reporter}, system_seed()),
          connection_(settings, context.secrets, context.interrupt,
                      [this](int fd, short events, Milliseconds limit) {
                          wait(fd, events, std::min(limit, step().wait));
                      }) {}

    void run();

  private:
    Gateway::Step step();
    void wait(int fd, short events, Milliseconds limit) const;
    void connect();
    void serve(Client& client, Milliseconds limit);

    const RunContext& context_;
    Gateway gateway_;
    Connection connection_;
    std::vector<SessionEvent> events_;
};

Gateway::Step GatewayRun::step() {
    context_.session.take(events_);
    const Now now = gateway::system_now();
    for (SessionEvent& event : events_)
        gateway_.on_event(now, std::move(event));
    events_.clear();
    // No write may start after the interrupt, since its result would be lost.
    if (context_.interrupt.requested()) return {};
    const Gateway::Step next = gateway_.step(gateway::system_now());
    context_.session.flush();
    return next;
}

void GatewayRun::wait(int fd, short events, Milliseconds limit) const {
    std::array<pollfd, 3> watched{{{context_.interrupt.fd(), POLLIN, 0},
                                   {context_.session.fd(), POLLIN, 0},
                                   {fd, events, 0}}};
    ::poll(watched.data(), watched.size(), static_cast<int>(limit.count()));
}

void GatewayRun::connect() {
    // Also a session that is not kept is taken up, so that open() can close it.
    const Result<bool> found = connection_.resume();
    const bool resumed = found.ok() && *found && gateway_.keeps_session();
    const Status status = !found.ok() ? found.error() : resumed ? Status() : connection_.open();
    if (context_.interrupt.requested()) return;
    if (status.ok()) {
        gateway_.on_opened(gateway::system_now(), *connection_.client(), resumed);
    } else {
        gateway_.on_lost(gateway::system_now(), {status.error().message});
    }
}

void GatewayRun::serve(Client& client, Milliseconds limit) {
    const Transport& transport = client.transport();
    if (!client.loss() && !transport.closing()) wait(transport.fd(), transport.events(), limit);
    client.serve();
    const Now now = gateway::system_now();
    for (Reply& reply : client.take())
        gateway_.on_reply(now, reply);
    if (client.loss()) gateway_.on_lost(now, *client.loss());
}

void GatewayRun::run() {
    while (!context_.interrupt.requested()) {
        const Gateway::Step next = step();
        switch (next.kind) {
            case Gateway::Step::Kind::Connect:
                connect();
                break;
            case Gateway::Step::Kind::Disconnect:
                gateway_.keeps_session() ? connection_.client()->abort() : connection_.close();
                break;
            case Gateway::Step::Kind::Wait:
                if (gateway_.open()) {
                    serve(*connection_.client(), next.wait);
                } else {
                    wait(-1, 0, next.wait);
                }
                break;
        }
    }
}

class OpcuaDriver final : public Driver {
  public:
    explicit OpcuaDriver(ServerSettings settings) : settings_(std::move(settings)) {}

    [[nodiscard]] SessionPlan plan() const override {
        return gateway::session_plan(settings_.table());
    }
    [[nodiscard]] std::string target() const override { return shown_url(settings_.url.text); }
    [[nodiscard]] std::vector<std::string> output_filters() const override {
        return {settings_.table().result_filter()};
    }
    void run(const RunContext& context) const override { GatewayRun(settings_, context).run(); }
    [[nodiscard]] Result<std::string> test(const Secrets& secrets,
                                           const Interrupt& interrupt) const override {
        return report_test(secrets, interrupt).found;
    }
    [[nodiscard]] TestReport report_test(const Secrets& secrets,
                                         const Interrupt& interrupt) const override {
        return check_server(settings_, secrets, interrupt);
    }
    [[nodiscard]] Status browse(const BrowseContext& context, Listing& listing) const override {
        return list_server(settings_, context, listing);
    }

  private:
    ServerSettings settings_;
};

}  // namespace
}  // namespace opcua

std::unique_ptr<Driver> read_opcua(Section& connector, const Settings& settings) {
    return std::make_unique<opcua::OpcuaDriver>(opcua::read_server_settings(connector, settings));
}

}  // namespace quorate::broker::connector
