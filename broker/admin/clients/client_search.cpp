#include "broker/admin/clients/client_search.h"

#include <chrono>
#include <map>
#include <set>
#include <thread>
#include <utility>

#include "broker/admin/admin_answers.h"
#include "broker/admin/client_views.h"
#include "broker/admin/clients/ranked_page.h"
#include "broker/admin/shard_walk.h"
#include "broker/inspect/requests.h"
#include "proto/base/hash.h"

namespace quorate::broker {
namespace {

// Long enough for a leader to hand a shard over; an election is not waited for.
constexpr std::chrono::milliseconds kShardHandOver{100};
constexpr int kSessionsPerQuestion = 4000;
constexpr std::chrono::seconds kUnrankedWithin{2};

class ClientSearchRun {
  public:
    ClientSearchRun(const NodeDoor& door, const cluster::ClusterSummary& summary,
                    const ClientSelection& selection, v1::ClientSearchReply& reply)
        : summary_(summary),
          asker_(door),
          nodes_(chosen(summary, "")),
          page_(selection),
          reply_(reply) {}

    void run(const v1::ClientSearchRequest& request) {
        const ClientSelection& selection = page_.selection();
        if (selection.offline() || selection.ranks_by_session()) {
            for (uint32_t shard = 0; shard < summary_.shards; ++shard)
                unanswered_.insert(shard);
        }
        ask_positions(request, selection.online());
        forget_shards_of_missing_nodes();
        if (!unanswered_.empty()) {
            std::this_thread::sleep_for(kShardHandOver);
            ask_positions(request, false);
        }
        for (const v1::ClientSearchPart& part : parts_)
            merge(part);
        rank_unranked();
        add_clients();
        if (const auto& end = page_.end()) reply_.set_next(selection.cursor_of(*end));
        name_missing();
    }

  private:
    void ask_positions(const v1::ClientSearchRequest& request, bool connections) {
        v1::ClientSearchQuestion asked;
        *asked.mutable_request() = request;
        asked.mutable_shards()->Add(unanswered_.begin(), unanswered_.end());
        asked.set_connections(connections);
        for (auto& [node, part] : asker_.ask_further<requests::SearchClients>(nodes_, asked)) {
            for (const uint32_t shard : part.shards())
                unanswered_.erase(shard);
            for (const v1::ClientSearchPart::Unranked& each : part.unranked())
                unranked_.emplace(each.client_id(), each.dropped());
            if (!part.incomplete().empty())
                ListPart{.node = node}.name_missing(part.incomplete(), *reply_.mutable_missing());
            part.clear_unranked();
            parts_.push_back(std::move(part));
        }
    }

    // The node is named in their place.
    void forget_shards_of_missing_nodes() {
        std::erase_if(unanswered_, [this](uint32_t shard) {
            const cluster::GroupSummary* group = group_of_shard(summary_, ShardId(shard));
            return group != nullptr && nodes_.missing.contains(group->leader);
        });
    }

    void merge(const v1::ClientSearchPart& part) {
        reply_.set_matches(reply_.matches() + part.matches());
        for (const v1::ClientSearchPart::Position& each : part.positions()) {
            if (!unranked_.contains(each.client_id())) page_.add({each.key(), each.client_id()});
        }
        if (!part.more() || part.positions().empty()) return;
        const v1::ClientSearchPart::Position& last = *part.positions().rbegin();
        page_.end_at({last.key(), last.client_id()});
    }

    void rank_unranked() {
        const auto deadline = std::chrono::steady_clock::now() + kUnrankedWithin;
        for (auto next = unranked_.begin(); next != unranked_.end();) {
            if (std::chrono::steady_clock::now() >= deadline)
                return add_missing("sessions", "too many to sort in time; narrow the search");
            v1::SessionQuestion asked;
            for (std::size_t bytes = 0; next != unranked_.end() && bytes < RankedPage::kBytesMax &&
                                        asked.client_ids_size() < kSessionsPerQuestion;
                 ++next) {
                asked.add_client_ids(next->first);
                bytes += next->first.size();
            }
            for (const auto& [node, found] :
                 asker_.ask_further<requests::FindSessions>(nodes_, asked)) {
                for (const v1::Client& session : found.clients())
                    page_.add({number_key(count_of(session)), session.client_id()});
            }
        }
    }

    [[nodiscard]] uint64_t count_of(const v1::Client& session) const {
        const ClientSort sort = page_.selection().order().sort;
        if (sort == ClientSort::Subscriptions) return session.subscriptions();
        if (sort == ClientSort::Queued) return session.queued();
        const auto found = unranked_.find(session.client_id());
        return session.dropped() + (found != unranked_.end() ? found->second : 0);
    }

    // A client that has gone since it was ranked is left out.
    void add_clients() {
        if (page_.positions().empty()) return;
        v1::ClientSearchQuestion question;
        for (const ClientPosition& each : page_.positions())
            question.add_client_ids(each.client_id);
        std::map<std::string, v1::Client> connections;
        std::map<std::string, v1::Client> sessions;
        for (const auto& [node, part] :
             asker_.ask_further<requests::SearchClients>(nodes_, question)) {
            for (const v1::Client& each : part.connections())
                (connections[each.client_id()] = each).set_node(node.value());
            for (const v1::Client& each : part.sessions())
                sessions[each.client_id()] = each;
        }
        for (const ClientPosition& each : page_.positions()) {
            const auto connection = connections.extract(each.client_id);
            const auto session = sessions.extract(each.client_id);
            if (!connection.empty() && page_.selection().online()) {
                v1::Client& client = *reply_.add_clients() = connection.mapped();
                if (!session.empty()) {
                    add_session_fields(session.mapped(), client);
                } else if (client.durable()) {
                    unanswered_.insert(shard_of(each.client_id, summary_.shards).value());
                }
                show_key(each.key, client);
            } else if (connection.empty() && !session.empty() && session.mapped().durable() &&
                       page_.selection().offline()) {
                v1::Client& client = *reply_.add_clients() = session.mapped();
                // Only its node can say that the connection is gone.
                if (!nodes_.missing.contains(NodeId(client.node()))) client.set_node(0);
                show_key(each.key, client);
            }
        }
    }

    // The value may have changed since it was ranked, and the page would look unsorted.
    void show_key(const std::string& key, v1::Client& client) const {
        const ClientSort sort = page_.selection().order().sort;
        const uint64_t number = key_number(key);
        if (sort == ClientSort::Subscriptions)
            client.set_subscriptions(static_cast<uint32_t>(number));
        if (sort == ClientSort::Queued) client.set_queued(number);
        if (sort == ClientSort::Dropped) client.set_dropped(number);
        if (sort == ClientSort::ConnectedAt && client.node() != 0 && !key.empty())
            client.set_connected_at(
                until_text(std::chrono::milliseconds(static_cast<int64_t>(number))));
        if (!client.has_traffic()) return;
        v1::ClientTraffic& traffic = *client.mutable_traffic();
        if (sort == ClientSort::Rate) traffic.set_rate_in(key_rate(key));
        if (sort == ClientSort::RateOut) traffic.set_rate_out(key_rate(key));
        if (sort == ClientSort::ByteRate) traffic.set_byte_rate_in(key_rate(key));
        if (sort == ClientSort::ByteRateOut) traffic.set_byte_rate_out(key_rate(key));
    }

    void name_missing() {
        nodes_.name_missing(*reply_.mutable_missing());
        forget_shards_of_missing_nodes();
        for (const uint32_t shard : unanswered_)
            ListPart{ShardId(shard)}.name_missing(kNoConfirmedLeader, *reply_.mutable_missing());
    }

    void add_missing(const std::string& part, const std::string& why) {
        v1::MissingPart& missing = *reply_.add_missing();
        missing.set_part(part);
        missing.set_why(why);
    }

    const cluster::ClusterSummary& summary_;
    const NodeAsker asker_;
    Respondents nodes_;
    RankedPage page_;
    v1::ClientSearchReply& reply_;
    std::vector<v1::ClientSearchPart> parts_;
    std::set<uint32_t> unanswered_;             // shards
    std::map<std::string, uint64_t> unranked_;  // drops on the connection, by client ID
};

}  // namespace

Status search_clients(const NodeDoor& door, const cluster::ClusterSummary& summary,
                      const v1::ClientSearchRequest& request, v1::ClientSearchReply& reply) {
    const auto selection = ClientSelection::parse(request);
    if (!selection.ok()) return selection.error();
    ClientSearchRun(door, summary, *selection, reply).run(request);
    return {};
}

}  // namespace quorate::broker
