#include "broker/inspect/client_id_lookup.h"

#include <algorithm>
#include <utility>

#include "broker/inspect/requests.h"
#include "broker/inspect/session_fields.h"
#include "cluster/runtime/node_look.h"

namespace quorate::broker {
namespace {

ClientIdUse client_id_use(const v1::ClientPage& page, const std::string& client_id,
                          std::string_view user) {
    if (std::ranges::count(page.unled(), client_id) > 0) return ClientIdUse::Unknown;
    const bool foreign = std::ranges::any_of(page.clients(), [&](const v1::Client& each) {
        return each.client_id() == client_id && each.user() != shown_user(user);
    });
    return foreign ? ClientIdUse::Foreign : ClientIdUse::Allowed;
}

}  // namespace

void ClientIdLookup::ask(std::string client_id, std::string user,
                         std::function<void(ClientIdUse)> answer) {
    const NodeId node =
        cluster_.look().leader_of(client_id).value_or(node_of(cluster_.incarnation()));
    {
        const std::lock_guard lock(mutex_);
        if (stopped_) return;
        if (node == NodeId() || lines_[node].waiting.size() >= kWaitingMax)
            return answer(ClientIdUse::Unknown);
        lines_[node].waiting.push_back({std::move(client_id), std::move(user), std::move(answer)});
    }
    send_next(node);
}

void ClientIdLookup::stop() {
    const std::lock_guard lock(mutex_);
    stopped_ = true;
    lines_.clear();
}

void ClientIdLookup::send_next(NodeId node) {
    v1::SessionQuestion question;
    {
        const std::lock_guard lock(mutex_);
        Line& line = lines_[node];
        if (!line.asked.empty() || line.waiting.empty()) return;
        for (std::size_t bytes = 0; !line.waiting.empty() && line.asked.size() < kIdsPerQuestion &&
                                    bytes < kBytesPerQuestion;
             line.waiting.pop_front()) {
            const Question& next = line.asked.emplace_back(std::move(line.waiting.front()));
            question.add_client_ids(next.client_id);
            bytes += next.client_id.size();
        }
    }
    cluster::send_request<requests::FindSessions>(
        cluster_, node, question,
        [self = shared_from_this(), node](const Result<v1::ClientPage>& reply) {
            self->on_reply(node, reply);
        });
}

void ClientIdLookup::on_reply(NodeId node, const Result<v1::ClientPage>& reply) {
    {
        const std::lock_guard lock(mutex_);
        for (const Question& each : std::exchange(lines_[node].asked, {})) {
            each.answer(reply.ok() ? client_id_use(*reply, each.client_id, each.user)
                                   : ClientIdUse::Unknown);
        }
    }
    send_next(node);
}

}  // namespace quorate::broker
