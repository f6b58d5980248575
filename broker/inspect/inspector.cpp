#include "broker/inspect/inspector.h"

#include <algorithm>
#include <array>
#include <utility>

#include <fmt/format.h>

#include "broker/connector/kinds/kinds.h"
#include "broker/connector/runtime/manager.h"
#include "broker/inspect/inspected.h"

namespace quorate::broker {
namespace {

using cluster::Envelope;
using cluster::RawRequest;
using ShardHandler = std::function<Result<std::string>(const InspectedShard&)>;

constexpr std::size_t kFirstPagesBytes = 512U << 10;
// A shard that takes longer is asked by itself later, and holds no other up.
constexpr std::chrono::milliseconds kFirstPagesConfirmedWithin{250};

v1::FirstPages first_pages(const cluster::Cluster& cluster, ShardId from,
                           const ShardHandler& handle) {
    std::vector<cluster::ShardLook> looks;
    for (ShardId shard = from; shard.value() < cluster.layout().shards; shard = shard.next())
        looks.emplace_back(cluster.look().shard(shard)).ask_ahead();
    const auto until = std::chrono::steady_clock::now() + kFirstPagesConfirmedWithin;
    v1::FirstPages out;
    std::size_t bytes = 0;
    for (uint32_t at = 0; at < looks.size() && bytes < kFirstPagesBytes; ++at) {
        if (std::chrono::steady_clock::now() > until + kFirstPagesConfirmedWithin) break;
        if (!looks[at].confirmed_by(until)) continue;
        auto answer = handle({cluster, ShardId(from.value() + at), looks[at]});
        if (!answer.ok()) continue;
        bytes += answer->size();
        v1::FirstPages::Page& page = *out.add_pages();
        page.set_shard(from.value() + at);
        page.set_answer(std::move(*answer));
    }
    return out;
}

Result<std::string> serve_shards(const cluster::Cluster& cluster, const RawRequest& raw,
                                 const ShardHandler& handle) {
    if (raw.envelope == Envelope::FirstPages)
        return cluster::encode_body(first_pages(cluster, raw.shard, handle));
    if (raw.shard.value() >= cluster.layout().shards) {
        return Error{ErrorCode::InvalidArgument,
                     fmt::format("shard {} does not exist", raw.shard.value())};
    }
    return handle({cluster, raw.shard, cluster.look().shard(raw.shard)});
}

template <typename Request>
void serve_request(InspectedNode& node, const RawRequest& raw, const cluster::BrokerReply& reply) {
    typename Request::Question question{};
    if (!cluster::decode_question(raw, question)) return reply(cluster::malformed_request());
    if constexpr (Request::kEnvelope == Envelope::Shard) {
        reply(serve_shards(node.cluster, raw, [&question](const InspectedShard& shard) {
            return cluster::encode_reply(Request::answer(shard, question));
        }));
    } else if constexpr (requires { Request::kDeferred; }) {
        Request::answer(node, question,
                        [reply](const auto& made) { reply(cluster::encode_reply(made)); });
    } else {
        reply(cluster::encode_reply(Request::answer(node, question)));
    }
}

struct RequestRoute {
    Envelope envelope;
    uint32_t field;
    bool from_counters;
    void (*serve)(InspectedNode&, const RawRequest&, const cluster::BrokerReply&);
};

template <typename Request>
concept AnsweredFromCounters = Request::kFromCounters;

template <typename Request>
constexpr RequestRoute kRequestRoute{Request::kEnvelope, Request::kField,
                                     AnsweredFromCounters<Request>, serve_request<Request>};

#define QUORATE_ROUTE_REQUEST(name, ...) kRequestRoute<requests::name>,
constexpr std::array kRequestRoutes{QUORATE_REQUESTS(QUORATE_ROUTE_REQUEST)};
#undef QUORATE_ROUTE_REQUEST

constexpr const RequestRoute* find_request_route(Envelope envelope, uint32_t field) {
    if (envelope == Envelope::FirstPages) envelope = Envelope::Shard;
    for (const RequestRoute& each : kRequestRoutes) {
        if (each.envelope == envelope && each.field == field) return &each;
    }
    return nullptr;
}

static_assert(std::ranges::all_of(kRequestRoutes,
                                  [](const RequestRoute& each) {
                                      return find_request_route(each.envelope, each.field) == &each;
                                  }),
              "two requests have the same number");

void dispatch_request(InspectedNode& node, const std::string& bytes,
                      const cluster::BrokerReply& reply) {
    const Result<RawRequest> raw = RawRequest::decode(bytes);
    if (!raw.ok()) return reply(raw.error());
    if (const RequestRoute* route = find_request_route(raw->envelope, raw->field))
        return route->serve(node, *raw, reply);
    reply(Error{ErrorCode::InvalidArgument,
                "this node runs an older version that does not support the request; upgrade it"});
}

// It runs on the caller's thread, so it parses only what is short enough to be such a request.
bool is_for_monitor(const std::string& bytes) {
    constexpr std::size_t kMonitorQuestionBytesMax = 32;
    if (bytes.size() > kMonitorQuestionBytesMax) return false;
    const Result<RawRequest> raw = RawRequest::decode(bytes);
    const RequestRoute* route = raw.ok() ? find_request_route(raw->envelope, raw->field) : nullptr;
    return route != nullptr && route->from_counters;
}

}  // namespace

InspectedNode::InspectedNode(Inspector::Parts parts)
    : Inspector::Parts(std::move(parts)),
      tester(connectors.secrets()),
      browser(connectors.secrets(), connector::all_kinds(), {}) {}

Inspector::Inspector(Parts parts) : node_(std::make_unique<InspectedNode>(std::move(parts))) {}

Inspector::~Inspector() = default;

void Inspector::stop() {
    threads_.stop();
    monitor_thread_.stop();
    node_->tester.stop();
    node_->browser.stop();
}

void Inspector::ask(std::string request, cluster::BrokerReply reply) {
    WorkPool& pool = is_for_monitor(request) ? monitor_thread_ : threads_;
    const bool taken = pool.submit(
        [this, request = std::move(request), reply] { dispatch_request(*node_, request, reply); });
    if (!taken)
        reply(Error{ErrorCode::Unavailable, "too many concurrent admin requests; try again"});
}

}  // namespace quorate::broker
