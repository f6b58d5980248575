// What the commands for sessions, queues, subscriptions, retained messages and clients share: paged
// lists, payloads and removals.
//
// Thread: main. Errors: a Refusal; Partial when a shard or a node did not answer, which is said on
// standard error.
#pragma once

#include <utility>

#include "broker/ctl/replies.h"

namespace quorate::v1 {
class ListRequest;
class MessageProperties;
}  // namespace quorate::v1

namespace quorate::ctl {

// Of `request.clients`.
[[nodiscard]] v1::ListRequest list_request(const Request& request);
// A row for each field of a queued or retained message, and for each of its properties.
[[nodiscard]] Rows message_rows(const google::protobuf::Message& entry,
                                const v1::MessageProperties& properties, const Output& form);
// `rows` describe a message of `bytes`; the reply may hold only the start of its payload.
[[nodiscard]] Answer<ExitCode> show_message(const Request& request,
                                            const google::protobuf::Message& reply, Rows rows,
                                            const std::string& payload, uint64_t bytes);
// Of a session, a queue or a retained message.
[[nodiscard]] Answer<ExitCode> remove_from_shard(const char* method, AdminClient& client,
                                                 const Request& request);

// Tables get the time and the sender of each message; CSV keeps its columns.
void add_origin_columns(std::vector<std::string>& columns, const Output& form);
// "Client ID" would read as the client of the queue.
void name_sender_column(Rows& rows);

template <typename Reply>
struct PagedList {
    const char* method;
    std::vector<std::string> columns;
    std::function<void(Rows&)> adjust{};
};

// Rows are printed in batches, and sorted within each; JSON and YAML are one document.
template <typename Reply, typename Asked>
[[nodiscard]] Answer<ExitCode> list_pages(AdminClient& client, const Request& request, Asked asked,
                                          const PagedList<Reply>& list) {
    const uint32_t batch = request.output.for_people() ? 100'000 : 1000;
    const bool whole = request.output.whole();
    const auto* const field = Reply::descriptor()->field(0);
    const auto entries = [field](const Reply& of) {
        return static_cast<uint32_t>(Reply::GetReflection()->FieldSize(of, field));
    };
    Reply all;
    Reply page;
    bool headers = request.headers;
    bool read = true;
    const auto flush = [&] {
        Rows rows = whole ? Rows() : columns_of(all, list.columns, request.output);
        if (!whole && list.adjust) list.adjust(rows);
        read = print(shown(all, std::move(rows), request.output, std::exchange(headers, false)));
        Reply::GetReflection()->ClearField(&all, field);
        return read;
    };
    bool done = false;
    const auto add = [&] {
        done = page.next().empty() || (asked.limit() != 0 && entries(page) >= asked.limit());
        // Another server than the one that fails goes on where that was.
        if (!done && asked.limit() != 0) asked.set_limit(asked.limit() - entries(page));
        asked.set_after(page.next());
        all.MergeFrom(page);
        all.set_next(page.next());
        return whole || entries(all) < batch || flush();
    };
    std::optional<Refusal> refusal;
    std::string from;
    // A server may end a call that has done much work before the list is complete.
    do {
        from = asked.after();
        refusal = client.call({list.method, {}, add, [&done] { return !done; }}, asked, page);
    } while (!refusal && !done && read && asked.after() != from);
    if (done) refusal.reset();
    if (refusal && (whole || all.next().empty())) return *refusal;
    if (!flush()) return ExitCode::Failure;
    if (!whole && !all.next().empty())
        remark("there may be more entries; continue with --after " + all.next());
    const ExitCode code = tell_missing(request, all);
    if (refusal) return *refusal;
    return code;
}

}  // namespace quorate::ctl
