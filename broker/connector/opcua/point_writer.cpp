#include "broker/connector/opcua/point_writer.h"

#include <utility>

#include <fmt/format.h>

#include "broker/connector/opcua/heartbeat.h"

namespace quorate::broker::connector::opcua {

using gateway::Outcome;

Status PointWriter::check(std::size_t point, const PointValue& value) const {
    return check_command(*settings_.points[point].write, value);
}

bool PointWriter::answers(std::size_t /*device*/) const {
    return services_ != nullptr && !doubtful_ticket_ && services_->can_send();
}

void PointWriter::on_opened(Services& services) {
    services_ = &services;
    doubtful_ticket_.reset();
}

void PointWriter::on_lost(Now now, const std::string& cause, gateway::Writer& writer) {
    services_ = nullptr;
    if (!attempt_) return;
    switch (attempt_->stage) {
        case Stage::Writing:
            return give_up(now, Outcome::Unknown, cause, writer);
        case Stage::ReadingValue:  // which may be what ends the session
            return give_up(now, Outcome::Failed, "cannot read the node's type: " + cause, writer);
        case Stage::ReadingType:
            return put_back(writer);
        case Stage::Prepared:
            return attempt_.reset();
    }
}

Milliseconds PointWriter::step(Now now, gateway::Writer& writer) {
    if (attempt_ && now.steady >= attempt_->answer_by) {
        doubtful_ticket_ = attempt_->ticket;
        const std::string cause = fmt::format("no answer within {} ms", settings_.timeout.count());
        give_up(now, writing() ? Outcome::Unknown : Outcome::Failed,
                writing() ? cause : "cannot read the node's type: " + cause, writer);
    }
    while (const std::optional<gateway::Writer::Write> command = writer.release(now))
        start(now, *command, writer);
    while (writer.claim(now, services_ != nullptr)) {
    }
    return attempt_ ? attempt_->answer_by : kNever;
}

void PointWriter::start(Now now, const gateway::Writer::Write& command, gateway::Writer& writer) {
    const bool prepared = attempt_ && attempt_->command.serial == command.serial;
    if (!answers(0)) {
        attempt_.reset();
        return writer.on_unsent(command.serial);
    }
    if (prepared)
        return send(now, Stage::Writing,
                    Write{attempt_->node, attempt_->type, attempt_->value.sent});
    const NodeAddress& address = settings_.points[command.point].node;
    const std::optional<NodeId> node = locate(address, services_->facts().namespaces);
    attempt_ = Attempt{command, node.value_or(NodeId{})};
    if (!node)
        return give_up(now, Outcome::Failed, "the server has no namespace " + address.uri, writer);
    send(now, Stage::ReadingType,
         Read{{{standard_node(kNamespaceArray)},
               {*node, Attribute::DataType},
               {*node, Attribute::ValueRank}}});
}

void PointWriter::send(Now now, Stage stage, Request request) {
    attempt_->stage = stage;
    attempt_->answer_by = now.steady + settings_.timeout;
    attempt_->ticket = services_->send(std::move(request));
}

void PointWriter::on_reply(Now now, const Reply& reply, gateway::Writer& writer) {
    if (doubtful_ticket_ && reply.ticket >= *doubtful_ticket_) doubtful_ticket_.reset();
    if (!attempt_ || reply.ticket != attempt_->ticket) return;
    if (!writing()) return on_type(now, reply, writer);
    const StatusCode& status = reply.status.bad() ? reply.status : reply.written;
    if (const Outcome outcome = outcome_of(status); outcome != Outcome::Written)
        return give_up(now, outcome, status.name, writer);
    writer.on_written(now, attempt_->command.serial, attempt_->value.shown);
    attempt_.reset();
}

void PointWriter::on_type(Now now, const Reply& reply, gateway::Writer& writer) {
    const auto fail = [&](const StatusCode& status) {
        give_up(now, Outcome::Failed, "cannot read the node's type: " + status.name, writer);
    };
    const auto reject_array = [&] {
        give_up(now, Outcome::Rejected, "the node is an array, which cannot be written", writer);
    };
    if (reply.status.bad()) return fail(reply.status);
    const DataValue& first = reply.values[0];
    const NodeAddress& address = settings_.points[attempt_->command.point].node;
    if (attempt_->stage == Stage::ReadingValue) {
        const Builtin type = attempt_->type == Builtin::Other ? first.type : attempt_->type;
        if (type == Builtin::Other && first.status.bad()) return fail(first.status);
        return first.array ? reject_array() : prepare(now, type, writer);
    }
    if (first.status.bad() && !address.uri.empty()) return fail(first.status);
    if (has_moved(address, services_->facts().namespaces, first)) {
        doubtful_ticket_ = reply.ticket + 1;  // the heartbeat ends the session
        return put_back(writer);
    }
    const DataValue& type = reply.values[1];
    const DataValue& rank = reply.values[2];
    if (type.status.bad()) return fail(type.status);
    constexpr gateway::Wide kScalar = -1;  // lower ranks allow a scalar or an array
    const gateway::Wide dimensions =
        !rank.status.bad() && rank.value.ok() ? gateway::widen(*rank.value) : kScalar;
    if (dimensions > kScalar) return reject_array();
    attempt_->type = type.node ? builtin_of(*type.node) : Builtin::Other;
    if (attempt_->type != Builtin::Other && dimensions == kScalar)
        return prepare(now, attempt_->type, writer);
    // The present value shows whether it is an array, and the encoding of an enumeration, a subtype
    // or an abstract type.
    send(now, Stage::ReadingValue, Read{{{attempt_->node}}});
}

void PointWriter::prepare(Now now, Builtin type, gateway::Writer& writer) {
    const gateway::Writer::Write& command = attempt_->command;
    Result<Converted> value = convert(command.value, type, *settings_.points[command.point].write);
    if (!value.ok()) return give_up(now, Outcome::Rejected, value.error().message, writer);
    attempt_->stage = Stage::Prepared;
    attempt_->answer_by = kNever;
    attempt_->type = type;
    attempt_->value = std::move(value).value();
    writer.on_unsent(command.serial);
}

void PointWriter::give_up(Now now, Outcome outcome, const std::string& cause,
                          gateway::Writer& writer) {
    writer.on_not_written(now, attempt_->command.serial, outcome, cause);
    attempt_.reset();
}

void PointWriter::put_back(gateway::Writer& writer) {
    writer.on_unsent(attempt_->command.serial);
    attempt_.reset();
}

}  // namespace quorate::broker::connector::opcua
