#include "broker/admin/call_description.h"

#include <vector>

#include <quorate/v1/admin.pb.h>
#include <quorate/v1/apply.pb.h>
#include <quorate/v1/connectors.pb.h>
#include <quorate/v1/histories.pb.h>
#include <quorate/v1/inspect.pb.h>
#include <quorate/v1/nodes.pb.h>
#include <quorate/v1/queues.pb.h>
#include <quorate/v1/shards.pb.h>
#include <quorate/v1/tenants.pb.h>
#include <quorate/v1/upkeep.pb.h>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "broker/admin/queues/message_selection.h"
#include "broker/admin/queues/queue_views.h"

namespace quorate::broker {
namespace call_description {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;

template <typename Request>
const Request* as(const Message& request) {
    return google::protobuf::DynamicCastToGenerated<Request>(&request);
}

const FieldDescriptor* field_of(const Message& request, const char* name,
                                FieldDescriptor::Type type) {
    const FieldDescriptor* const field = request.GetDescriptor()->FindFieldByName(name);
    return field != nullptr && field->type() == type && !field->is_repeated() ? field : nullptr;
}

void read_usual_fields(const Message& request, AdminCall& call) {
    if (const auto* field = field_of(request, "dry_run", FieldDescriptor::TYPE_BOOL))
        call.dry_run = request.GetReflection()->GetBool(request, field);
    for (const char* name : {"name", "client_id", "group", "node", "topic", "filter", "prefix"}) {
        if (const auto* field = field_of(request, name, FieldDescriptor::TYPE_STRING)) {
            call.on = request.GetReflection()->GetString(request, field);
            return;
        }
    }
}

// What follows a colon may be a hash or a password, and stays out of the logs.
std::string before_colon(const std::string& text) {
    return text.substr(0, text.find(':'));
}

void describe_definition(const Message& request, std::string_view method, AdminCall& call) {
    if (const auto* put = as<v1::UserPutRequest>(request)) {
        call.on = before_colon(put->name().empty() ? put->line() : put->name());
    } else if (method == "Admin/UserSetPassword") {
        call.on = before_colon(call.on);
    } else if (const auto* import = as<v1::UserImportRequest>(request)) {
        call.detail = import->lines().empty() ? " remove" : " put";
        // A line without a colon may be a password.
        if (!import->lines().empty() && import->lines(0).text().contains(':'))
            call.on = before_colon(import->lines(0).text());
    } else if (const auto* forget = as<v1::UserForgetRequest>(request)) {
        if (std::cmp_greater_equal(forget->more_size(), kAuditedSinglyMax)) {
            call.on += " to " + *forget->more().rbegin();
        } else if (!forget->more().empty()) {
            call.on += fmt::format(" {}", fmt::join(forget->more(), " "));
        }
    } else if (method == "Admin/AclApply") {
        call.detail = " apply";
    } else if (const auto* apply = as<v1::ApplySwitchRequest>(request)) {
        const v1::ApplyBeginRequest& options = apply->stage().options();
        call.on = options.owner();
        call.dry_run = options.dry_run();
        if (options.force()) call.detail = " --force";
    } else if (const auto* tenant = as<v1::TenantPutRequest>(request)) {
        if (method == "Tenants/TenantCreate" && tenant->reuse()) call.detail = " --reuse";
    } else if (const auto* removal = as<v1::TenantRemoveRequest>(request)) {
        if (removal->delete_data()) call.detail = " --delete-data";
    } else if (const auto* wanted = as<v1::DeclaredQueuePutRequest>(request)) {
        call.on = stored_queue_name(wanted->name(), wanted->tenant());
    } else if (const auto* queue = as<v1::DeclaredQueueRequest>(request)) {
        call.on = stored_queue_name(queue->name(), queue->tenant()) + selection_text(queue->only());
        if (method == "Queues/DeclaredQueueDelete" && queue->delete_data())
            call.detail = " --delete-data";
    } else if (const auto* ban = as<v1::BanRequest>(request)) {
        if (method.starts_with("Nodes/User")) call.on = ban->user();
    } else if (const auto* token = as<v1::TokenRequest>(request)) {
        if (method == "Upkeep/TokenIssue") call.change = {"none", token->role()};
    }
}

void describe_data(const Message& request, std::string_view method, AdminCall& call) {
    if (const auto* away = as<v1::RemoveAwayRequest>(request)) {
        call.detail = fmt::format(" {}s", away->away_seconds());
    } else if (const auto* removal = as<v1::RemoveRequest>(request)) {
        if (method == "Shards/QueuePurge" && removal->shared()) call.detail = " --shared";
    } else if (const auto* peek = as<v1::PeekRequest>(request)) {
        if (!peek->group().empty()) call.on = peek->group();
    } else if (const auto* delayed = as<v1::WaitingRequest>(request)) {
        if (!delayed->id().empty()) call.on = delayed->id();
    } else if (const auto* letters = as<v1::DeadLetterChangeRequest>(request)) {
        call.on += selection_text(letters->only());
    } else if (const auto* tree = as<v1::TopicTreeRequest>(request)) {
        call.noted = tree->payloads();
        if (call.noted) call.role = AdminRole::Inspect;
    } else if (const auto* read = as<v1::HistoryReadRequest>(request)) {
        call.on = range_text(read->name(), read->range());
        call.noted = !read->no_payloads();
        if (call.noted) call.role = AdminRole::Inspect;
    } else if (const auto* replay = as<v1::HistoryReplayRequest>(request)) {
        call.on = range_text(replay->name(), replay->range());
    } else if (const auto* message = as<v1::TopicPublishRequest>(request)) {
        call.change.after =
            fmt::format("{} bytes, QoS {}, {}", message->payload().size(), message->qos(),
                        message->retain() ? "retained" : "not retained");
    }
}

void describe_upkeep(const Message& request, std::string_view method, AdminCall& call) {
    if (const auto* options = as<v1::OptionSetRequest>(request)) {
        const bool only_log_level =
            options->set_size() == 1 && options->set(0).starts_with("log.level=") &&
            options->unset().empty() && !options->replace() && options->document().empty();
        if (!only_log_level) call.role = AdminRole::Admin;
    } else if (const auto* listener = as<v1::SwitchRequest>(request)) {
        call.detail = listener->enabled() ? " enable" : " disable";
        call.on =
            listener->listener() + (listener->node().empty() ? "" : " of " + listener->node());
    } else if (const auto* pick = as<v1::PickRequest>(request)) {
        call.on = pick->node();
    } else if (const auto* scrub = as<v1::ScrubRequest>(request)) {
        call.noted = scrub->start();
    } else if (const auto* tail = as<v1::TraceTailRequest>(request)) {
        call.on = tail->only().ShortDebugString();
    } else if (method == "Upkeep/TraceStart") {
        call.on = request.ShortDebugString();
    }
}

}  // namespace
}  // namespace call_description

void describe_request(const google::protobuf::Message& request, AdminCall& call) {
    call_description::read_usual_fields(request, call);
    call_description::describe_definition(request, call.method().name, call);
    call_description::describe_data(request, call.method().name, call);
    call_description::describe_upkeep(request, call.method().name, call);
}

std::string range_text(const std::string& history, const v1::HistoryRange& range) {
    std::string out = history;
    const auto add = [&out](const char* key, const std::string& value) {
        if (!value.empty()) out += fmt::format(" {}={}", key, value);
    };
    add("since", range.since());
    add("until", range.until());
    add("after", range.after());
    add("through", range.through());
    add("topic", range.topic());
    return out;
}

}  // namespace quorate::broker
