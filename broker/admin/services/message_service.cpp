#include "broker/admin/services/message_service.h"

#include <atomic>
#include <chrono>

#include <quorate/v1/diagnostics.grpc.pb.h>

#include <fmt/format.h>

#include "broker/admin/admin_answers.h"
#include "broker/admin/tree/search.h"
#include "broker/admin/tree/tree_query.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

class MessageService final : public v1::Messages::Service {
  public:
    explicit MessageService(const AdminTarget& target) : target_(target) {}

    grpc::Status TopicPublish(grpc::ServerContext* context, const v1::TopicPublishRequest* request,
                              v1::TopicPublishReply* reply) override {
        return publish(*context, *request, *reply);
    }

    grpc::Status TopicSearch(grpc::ServerContext*, const v1::TopicSearchRequest* request,
                             v1::TopicSearchReply* reply) override {
        if (const auto pattern = TopicSearchPattern::parse(request->text()); !pattern.ok())
            return status_of(pattern.error());
        const Result<std::string> after = topic_of_cursor(request->after());
        if (!after.ok()) return status_of(after.error());
        v1::TopicSearchRequest asked = *request;
        asked.set_after(*after);
        TreeQuery query(target_, kSearchPatience);
        if (const auto end = query.search(asked, *reply)) reply->set_next(cursor_of_topic(*end));
        query.add_missing(*reply->mutable_missing());
        return grpc::Status::OK;
    }

  private:
    static constexpr std::size_t kTestPayloadMax = 128U << 10U;
    static constexpr int kPublishesMax = 64;  // without a quorum, each holds a thread for seconds
    static constexpr std::chrono::seconds kSearchPatience{2};

    static const char* problem_of(const v1::TopicPublishRequest& request) {
        if (request.topic().empty()) return "the topic is empty";
        if (mqtt::has_wildcard(request.topic())) return "expected a topic without + or #";
        if (!mqtt::valid_topic_name(request.topic()))
            return "expected a topic of at most 65535 bytes of UTF-8, without U+0000";
        if (request.qos() > 2) return "expected a QoS of 0, 1 or 2";
        if (request.payload().size() > kTestPayloadMax)
            return "the payload exceeds 128 KiB; use `quoratectl publish` for larger messages";
        return nullptr;
    }

    grpc::Status publish(const grpc::ServerContext& context, const v1::TopicPublishRequest& request,
                         v1::TopicPublishReply& reply) {
        if (const char* problem = problem_of(request))
            return {grpc::StatusCode::INVALID_ARGUMENT, problem};
        if (publishes_.fetch_add(1) >= kPublishesMax) {
            --publishes_;
            return {grpc::StatusCode::RESOURCE_EXHAUSTED,
                    "too many test messages await an acknowledgement on this node; try again"};
        }
        const Result<TestMessageAck> ack =
            target_.data.publish({request.topic(), request.payload(),
                                  static_cast<mqtt::QoS>(request.qos()), request.retain()},
                                 [&context] { return context.IsCancelled(); });
        --publishes_;
        if (ack.ok()) {
            reply.set_no_subscribers(ack->no_subscribers);
            return grpc::Status::OK;
        }
        // After UNAVAILABLE, a caller would publish it again through another node.
        if (ack.error().code == ErrorCode::Unavailable)
            return {grpc::StatusCode::DEADLINE_EXCEEDED, ack.error().message};
        if (ack.error().code == ErrorCode::LimitExceeded)
            return {grpc::StatusCode::RESOURCE_EXHAUSTED, ack.error().message};
        return status_of(ack.error());
    }

    const AdminTarget& target_;
    std::atomic<int> publishes_{0};
};

}  // namespace

AdminService make_message_service(const AdminTarget& target) {
    return make_admin_service<v1::Messages, MessageService>(target);
}

}  // namespace quorate::broker
