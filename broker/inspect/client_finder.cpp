#include "broker/inspect/client_finder.h"

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include <quorate/v1/inspect.pb.h>

#include "broker/admin/clients/ranked_page.h"
#include "broker/inspect/client_scan.h"
#include "broker/inspect/session_fields.h"
#include "broker/inspect/session_slice.h"
#include "broker/mqtt/subscriber_flow.h"
#include "proto/base/environment.h"

namespace quorate::broker {
namespace {

constexpr std::chrono::milliseconds kConnectionScanWithin{1500};
constexpr std::chrono::milliseconds kClientSearchWithin{3000};  // links wait a little longer
constexpr std::chrono::milliseconds kSearchConfirmedWithin{400};
constexpr uint32_t kSessionsPerTurn = 512;
constexpr std::size_t kUnrankedBytesMax = 1U << 20U;
constexpr std::size_t kUserKeyBytes = 256;
constexpr const char* kSearchTimedOut = "the search stopped at its time limit";

std::string address_key(const PeerAddress& peer) {
    std::string key(1, static_cast<char>(peer.family));
    key.append(peer.bytes.begin(), peer.bytes.end());
    return key + number_key(peer.port);
}

// Connections are counted by their loops and offline sessions by their shards, so each client
// counts once.
class ClientRanker {
  public:
    ClientRanker(const ClientSelection& selection, NodeId self, std::chrono::milliseconds offset)
        : page_(selection), sort_(selection.order().sort), self_(self), offset_(offset) {}

    void visit(FrontEnd& loop, const Client& client) {
        const ClientSelection& selection = page_.selection();
        const Principal who = client.principal();
        if (!selection.admits(who.client_id)) return;
        const bool by_name = selection.matches(who.client_id) || selection.matches(who.username);
        if (!by_name && !selection.matches(who.peer.text())) return;
        part_.set_matches(part_.matches() + 1);
        const SubscriberFlow* flow = client.channel().flow();
        const uint64_t dropped = flow != nullptr ? flow->dropped : 0;
        if (!client.session.durable || !selection.ranks_by_session()) {
            page_.add({key_of(client, who, dropped, loop.now()), std::string(who.client_id)});
        } else if (!by_name || (sort_ == ClientSort::Dropped && dropped != 0)) {
            add_unranked(who.client_id, dropped);
        }
    }

    void visit(cluster::SessionView session) {
        const ClientSelection& selection = page_.selection();
        const bool wanted = session.connection ? selection.online() && selection.ranks_by_session()
                                               : selection.offline();
        if (!session.durable || !wanted || !selection.admits(session.client_id)) return;
        if (!selection.matches(session.client_id) && !selection.matches(session.identity)) return;
        if (!session.connection) part_.set_matches(part_.matches() + 1);
        std::string key = key_of(session);
        page_.add({std::move(key), std::move(session.client_id)});
    }

    [[nodiscard]] v1::ClientSearchPart& part() { return part_; }
    [[nodiscard]] v1::ClientSearchPart finish() {
        for (const ClientPosition& each : page_.positions()) {
            v1::ClientSearchPart::Position& added = *part_.add_positions();
            added.set_key(each.key);
            added.set_client_id(each.client_id);
        }
        part_.set_more(page_.end().has_value());
        return part_;
    }

  private:
    [[nodiscard]] std::string key_of(const Client& client, const Principal& who, uint64_t dropped,
                                     LoopTime now) const {
        const auto rate_of = [&](const TrafficMeter& meter) {
            return meter.rate(now, client.opened_at());
        };
        switch (sort_) {
            case ClientSort::User:
                return std::string(who.username.substr(0, kUserKeyBytes));
            case ClientSort::Address:
                return address_key(who.peer);
            case ClientSort::Node:
                return number_key(self_.value());
            case ClientSort::ConnectedAt:
                return number_key(static_cast<uint64_t>((client.opened_at() + offset_).count()));
            case ClientSort::Rate:
                return rate_key(rate_of(client.channel().traffic_in()).messages);
            case ClientSort::RateOut:
                return rate_key(rate_of(client.channel().traffic_out()).messages);
            case ClientSort::ByteRate:
                return rate_key(rate_of(client.channel().traffic_in()).bytes);
            case ClientSort::ByteRateOut:
                return rate_key(rate_of(client.channel().traffic_out()).bytes);
            case ClientSort::Subscriptions:
                return number_key(client.subscriptions.filters.size() +
                                  client.memberships().size());
            case ClientSort::Queued:
                return number_key(client.channel().queued_messages());
            case ClientSort::Dropped:
                return number_key(dropped);
            case ClientSort::ClientId:
                break;
        }
        return {};
    }

    [[nodiscard]] std::string key_of(const cluster::SessionView& session) const {
        if (sort_ == ClientSort::User) return session.identity.substr(0, kUserKeyBytes);
        if (sort_ == ClientSort::Subscriptions) return number_key(session.subscriptions);
        if (sort_ == ClientSort::Queued) return number_key(session.queued);
        if (sort_ == ClientSort::Dropped) return number_key(session.dropped);
        return {};
    }

    void add_unranked(std::string_view client_id, uint64_t dropped) {
        constexpr std::size_t kOverhead = 16;
        unranked_bytes_ += client_id.size() + kOverhead;
        if (unranked_bytes_ > kUnrankedBytesMax) {
            return part_.set_incomplete(
                "too many durable clients to sort by this key; narrow the search");
        }
        v1::ClientSearchPart::Unranked& added = *part_.add_unranked();
        added.set_client_id(std::string(client_id));
        added.set_dropped(dropped);
    }

    RankedPage page_;
    const ClientSort sort_;
    const NodeId self_;
    const std::chrono::milliseconds offset_;
    v1::ClientSearchPart part_;
    std::size_t unranked_bytes_ = 0;
};

void rank_sessions(const cluster::Cluster& cluster, const v1::ClientSearchQuestion& question,
                   std::chrono::steady_clock::time_point deadline, ClientRanker& ranker) {
    std::map<uint32_t, cluster::ShardLook> looks;
    for (const uint32_t shard : question.shards()) {
        if (shard >= cluster.layout().shards) continue;
        looks.emplace(shard, cluster.look().shard(ShardId(shard))).first->second.ask_ahead();
    }
    const auto confirmed_by = std::chrono::steady_clock::now() + kSearchConfirmedWithin;
    const std::string& tenant = question.request().tenant();
    const std::string ids = tenant.empty() ? "" : mqtt::tenant_root(tenant) + "*";
    for (const auto& [shard, look] : looks) {
        if (!look.confirmed_by(confirmed_by)) continue;
        std::vector<cluster::SessionView> slice;
        SessionId after;
        // The worker only copies; matching and ranking happen here.
        const auto copy = [&slice, &after, &ids](const cluster::ShardRunner& runner) {
            slice = session_slice(runner.state(), ids, after, kSessionsPerTurn);
            return Status();
        };
        for (bool first = true; first || slice.size() == kSessionsPerTurn; first = false) {
            if (std::chrono::steady_clock::now() >= deadline) {
                ranker.part().set_incomplete(kSearchTimedOut);
                break;
            }
            slice.clear();
            if (!look.read(copy).ok()) {
                ranker.part().set_incomplete("a shard changed its leader during the search");
                break;
            }
            for (cluster::SessionView& session : slice) {
                after = session.id;
                ranker.visit(std::move(session));
            }
        }
        ranker.part().add_shards(shard);
    }
}

struct ConnectionPicker {
    void visit(FrontEnd& loop, const Client& client) {
        if (!wanted.contains(client.client_id())) return;
        v1::Client& added = *part.add_connections();
        ClientReader(loop, listeners).fill(client, added);
        added.set_user(shown_user(added.user()));
    }

    std::set<std::string, std::less<>> wanted;
    std::vector<std::string> listeners;
    v1::ClientSearchPart part;
};

}  // namespace

Result<v1::ClientSearchPart> ClientFinder::answer(const v1::ClientSearchQuestion& question) {
    return question.client_ids().empty() ? rank(question) : details(question);
}

Result<v1::ClientSearchPart> ClientFinder::rank(const v1::ClientSearchQuestion& question) {
    const auto deadline = std::chrono::steady_clock::now() + kClientSearchWithin;
    const auto selection = ClientSelection::parse(question.request());
    if (!selection.ok()) return selection.error();
    auto ranker =
        std::make_unique<ClientRanker>(*selection, node_of(cluster_.incarnation()), clock_offset());
    if (question.connections()) {
        AffectedClients only;
        if (const std::string& tenant = question.request().tenant(); tenant.empty()) {
            only.add_everybody();
        } else {
            only.add(AffectedClients::By::Tenant, tenant);
        }
        const Result<bool> all = scan_clients(loops_, kConnectionScanWithin, only, ranker);
        if (!all.ok()) return all.error();
        if (!*all) ranker->part().set_incomplete(kSearchTimedOut);
    }
    rank_sessions(cluster_, question, deadline, *ranker);
    return ranker->finish();
}

Result<v1::ClientSearchPart> ClientFinder::details(const v1::ClientSearchQuestion& question) const {
    const std::vector<std::string> ids(question.client_ids().begin(), question.client_ids().end());
    auto picker = std::make_unique<ConnectionPicker>();
    picker->wanted.insert(ids.begin(), ids.end());
    picker->listeners = listeners_;
    AffectedClients only;
    for (const std::string& id : ids)
        only.add(AffectedClients::By::ClientId, id);
    const Result<bool> all = scan_clients(loops_, kClientSearchWithin, only, picker);
    if (!all.ok() || !*all) return loop_is_busy();
    for (const cluster::SessionLook& look : cluster_.look().sessions(ids, false))
        set_session_fields(look, *picker->part.add_sessions());
    return picker->part;
}

std::chrono::milliseconds ClientFinder::clock_offset() {
    const SystemClock clock;
    const auto fresh =
        clock.wall() - std::chrono::duration_cast<std::chrono::milliseconds>(clock.now());
    auto kept = clock_offset_.load();
    if (std::chrono::abs(fresh - kept) < std::chrono::milliseconds(500)) return kept;
    return clock_offset_.compare_exchange_strong(kept, fresh) ? fresh : kept;
}

}  // namespace quorate::broker
