// How answers are shown: tables for people, JSON, YAML and CSV for programs, names for shells. The
// names in JSON and YAML are stable; fields are only added.
//
// Thread: main. Errors: none; a name that `-o name` leaves out is reported on standard error.
// Spec: operations §2 (conventions).
#pragma once

#include <string>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include "broker/ctl/admin_client.h"

namespace quorate::ctl {

using Json = nlohmann::ordered_json;

// What a message of the service is as a table, and for shells.
struct Rows {
    std::vector<std::string> titles;
    std::vector<std::vector<std::string>> rows;
    std::vector<std::string> names;
    bool sort = false;  // for people
};
[[nodiscard]] Json message_json(const google::protobuf::Message& message);
// JSON and YAML have the fields of the message.
[[nodiscard]] std::string shown(const google::protobuf::Message& answer, Rows rows,
                                const Output& form, bool headers);
// A row for each entry of the answer's first list, with these of its fields; the first is its
// name.
[[nodiscard]] Rows columns_of(const google::protobuf::Message& answer,
                              const std::vector<std::string>& fields, const Output& form);
// A row for each field; the first is its name.
[[nodiscard]] Rows fields_of(const google::protobuf::Message& answer, const Output& form);
// One of a stream: for people `line`, in JSON one line, in YAML a document.
[[nodiscard]] std::string streamed(const google::protobuf::Message& answer, const std::string& line,
                                   const Output& form);
// The same three for what is no message of the service.
[[nodiscard]] std::string shown_json(const Json& json, Rows rows, const Output& form, bool headers);
[[nodiscard]] Rows fields_in(const Json& object, const Output& form);
[[nodiscard]] std::string streamed_json(const Json& json, Rows rows, const Output& form);

// Names for people, otherwise IDs.
[[nodiscard]] std::string node_list(const std::vector<uint32_t>& nodes, const Output& form,
                                    const char* separator = ",");
// With a name for the ID in each "node 3" of a server's sentence.
[[nodiscard]] std::string with_node_names(std::string text, const Output& form);
// "1.5KiB" for people, otherwise "1536 bytes".
[[nodiscard]] std::string size_text(uint64_t bytes, const Output& form);
// "3m", of a time as the service writes it.
[[nodiscard]] std::string age_text(const std::string& rfc3339);

// What is wrong with a cluster, for people: a label and a text each.
[[nodiscard]] std::vector<std::vector<std::string>> problems_of(
    const v1::ClusterStatusReply& cluster);
// The same in one line, after the numbers of nodes and groups.
[[nodiscard]] std::string cluster_summary(const v1::ClusterStatusReply& cluster);

}  // namespace quorate::ctl
