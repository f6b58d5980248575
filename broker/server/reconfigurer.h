// Brings changes into force on a running node: reloads, options that administrators set, and the
// cluster's users and ACL rules.
//
// Thread: the main thread, to which add_orders() hands what administrators ask.
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <vector>

#include "broker/admin/admin_server.h"
#include "broker/config/yaml_loader.h"
#include "broker/connector/runtime/manager.h"
#include "broker/security/will_rights.h"
#include "broker/server/admin_jwt.h"
#include "broker/server/listener_set.h"

namespace quorate::broker {

class Reconfigurer {
  public:
    struct Parts {
        cluster::Cluster& cluster;
        const LoopGroup& loops;
        ListenerSet& listeners;
        CredentialStore& credentials;
        AclStore& acl;
        MessageRules& messages;
        WillRights& wills;
        const AuditTrail& audit;
        SpanExporter* spans;                        // null: nobody is told of traces
        const std::unique_ptr<AdminServer>& admin;  // opened later, if at all
        const ConfigSources& sources;
        HeldOptions& held;
        FileWatch& watch;
        connector::Manager& connectors;
        AdminJwt* admin_jwt = nullptr;  // null: admin.jwt.keys is not set
    };
    Reconfigurer(NodeContext& node, const Parts& parts);

    // SIGHUP: certificates, and every option that may change while running; all or nothing, but for
    // certificates that cannot be used.
    ReloadOutcome reload();
    // Takes all that the cluster says of users and their rights, and tells it when every loop goes
    // by it.
    void follow_rights();
    // Gives the loops the certificates that were renewed since the last call.
    void follow_certificates();
    // Reloads if node.watch_files asks for it.
    void follow_files();
    [[nodiscard]] Status load_connectors(const Config& config);
    // Fills in those functions of `facts` that change or read the configuration.
    void add_orders(OwnFacts& facts);
    void follow_orders();
    // Of the configuration, with what the loops share.
    [[nodiscard]] FrontEndOptions loop_options() const;
    // What wills that are due are judged by.
    void note_will_rights();

  private:
    // Waits for the main thread, which does it in follow_orders(). Thread: the inspector's.
    template <typename T>
    [[nodiscard]] Result<T> on_main(std::function<Result<T>()> work);
    [[nodiscard]] Result<std::vector<OptionChange>> set_options(const OptionOrder& order);
    [[nodiscard]] ReloadOutcome reload_certificates_alone();
    // What cannot be read stays as it is, also in `config`.
    [[nodiscard]] ReloadOutcome reload_files(Config& config);
    [[nodiscard]] bool reload_admin();
    // Tells the admin port whether every local account may use it.
    void follow_logins() const;
    // On all loops; false when the old ones stay, or some loop does not have them yet.
    [[nodiscard]] bool use_rules();
    // Waits for them, and logs a stalled one.
    [[nodiscard]] bool loops_have_rules();
    // Gives them to the stores, but not to the loops, and adds the clients whose logins they
    // concern. False: nothing has changed.
    bool take_rights(const cluster::BrokerRecords& records, AffectedClients& logins);
    // After the configuration has changed. It includes tell_loops().
    void apply_limits(const AffectedClients& logins = AffectedClients::everybody());
    // The loops get the options, the users and the rules in one step.
    void tell_loops(const AffectedClients& logins);

    NodeContext& node_;
    const Parts parts_;
    // What Cluster::obey() was told last.
    std::shared_ptr<const cluster::MetaUsers> obeyed_users_;
    std::shared_ptr<const cluster::MetaRules> obeyed_rules_;
    std::shared_ptr<const cluster::MetaTexts> obeyed_connectors_;
    std::mutex mutex_;
    std::vector<Task> orders_;  // guarded by mutex_
    ConfigSnapshot snapshot_;   // the same
};

}  // namespace quorate::broker
