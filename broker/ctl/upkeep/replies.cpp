#include "broker/ctl/upkeep/replies.h"

#include <cstdio>

#include <quorate/v1/admin.pb.h>

#include <fmt/format.h>

namespace quorate::ctl {

bool print(const std::string& text) {
    return std::fwrite(text.data(), 1, text.size(), stdout) == text.size() &&
           std::fflush(stdout) == 0;
}

void remark(const std::string& text) {
    fmt::print(stderr, "quoratectl: {}\n", text);
}

ExitCode tell_missing(const google::protobuf::Message& reply) {
    const auto* field = reply.GetDescriptor()->FindFieldByName("missing");
    const int count = field == nullptr ? 0 : reply.GetReflection()->FieldSize(reply, field);
    for (int at = 0; at < count; ++at) {
        v1::MissingNode each;
        each.CopyFrom(reply.GetReflection()->GetRepeatedMessage(reply, field, at));
        remark(fmt::format("without node {}: {}", each.node(), each.why()));
    }
    return count == 0 ? ExitCode::Ok : ExitCode::Partial;
}

ExitCode tell(const Request& request, const google::protobuf::Message& reply, Rows rows) {
    if (!print(shown(reply, std::move(rows), request.output, request.headers)))
        return ExitCode::Failure;
    return tell_missing(reply);
}

ExitCode tell_list(const Request& request, const google::protobuf::Message& reply,
                   const std::vector<std::string>& columns) {
    return tell(request, reply, columns_of(reply, columns));
}

}  // namespace quorate::ctl
