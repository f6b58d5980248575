// How commands print a reply.
//
// Thread: main. Errors: Partial for a reply that lacks nodes or shards, which are named on standard
// error.
#pragma once

#include "broker/ctl/output.h"
#include "proto/base/result.h"

namespace quorate::v1 {
class NodeRequest;
class PickRequest;
}  // namespace quorate::v1

namespace quorate::ctl {

// To standard output, at once; escaped if that is a terminal. False: nobody reads it.
bool print(const std::string& text);
void clear_screen();
// To standard error, escaped.
void remark(const std::string& text);
// Prints the sentence, and reads whether the person types yes.
[[nodiscard]] bool confirmed(const std::string& sentence);
// One sentence about all that the reply's field `missing` lists; empty: nothing is missing.
[[nodiscard]] std::string missing_text(const google::protobuf::Message& reply, const Output& form);
[[nodiscard]] ExitCode tell_missing(const Request& request, const google::protobuf::Message& reply);
// With `rows` for people.
[[nodiscard]] ExitCode tell(const Request& request, const google::protobuf::Message& reply,
                            Rows rows);
// With a sentence for people, and `name` for shells.
[[nodiscard]] ExitCode tell_line(const Request& request, const google::protobuf::Message& reply,
                                 const std::string& line, const std::string& name);

enum class RowOrder : uint8_t { Sorted, AsListed };
// The entries of its first list, for people with these of their fields.
[[nodiscard]] ExitCode tell_list(const Request& request, const google::protobuf::Message& reply,
                                 const std::vector<std::string>& columns,
                                 RowOrder order = RowOrder::Sorted);
// For what is no message of the service.
[[nodiscard]] ExitCode tell_json(const Request& request, const Json& json, Rows rows);
// With the exit code that suits the error; `subject` goes before its text.
[[nodiscard]] Refusal refusal_of(const Error& error, const std::string& subject = "");
// After a list that came from a node without contact with the leader of `meta`.
void tell_stale(const Request& request);

// For `request.node`, and `request.name`. Without these they are a valid request of any method.
[[nodiscard]] v1::NodeRequest node_request(const Request& request);
[[nodiscard]] v1::PickRequest pick_request(const Request& request);

}  // namespace quorate::ctl
