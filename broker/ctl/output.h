// How answers are shown: tables for people, JSON, YAML and CSV for programs, names for shells. The
// names in JSON and YAML are stable; fields are only added.
//
// Pure. Thread: any. Errors: none. Spec: operations §2 (conventions).
#pragma once

#include <string>
#include <vector>

#include "broker/ctl/admin_client.h"
#include "broker/ctl/audit/verify.h"
#include "broker/ctl/backup.h"
#include "broker/ctl/checks.h"
#include "broker/ctl/contexts.h"
#include "broker/ctl/watch/settings.h"
#include "proto/mqtt/message.h"

namespace google::protobuf {
class Message;
}

namespace quorate::ctl {

// What a message of the service is as a table, and for shells.
struct Rows {
    std::vector<std::string> titles;
    std::vector<std::vector<std::string>> rows;
    std::vector<std::string> names;
};
// JSON and YAML have the fields of the message.
[[nodiscard]] std::string shown(const google::protobuf::Message& answer, Rows rows,
                                const Output& form, bool headers);
// A row for each entry of the answer's first field, with these of its fields; the first is its
// name.
[[nodiscard]] Rows columns_of(const google::protobuf::Message& answer,
                              const std::vector<std::string>& fields);
// A row for each field; the first is its name.
[[nodiscard]] Rows fields_of(const google::protobuf::Message& answer);
// One of a stream: for people `line`, in JSON one line, in YAML a document.
[[nodiscard]] std::string streamed(const google::protobuf::Message& answer, const std::string& line,
                                   const Output& form);
// Without control characters: somebody else's text may neither look like another row nor reach a
// terminal as a command.
[[nodiscard]] std::string one_line(std::string text);

// What is wrong with a cluster, for people: a label and a text each.
[[nodiscard]] std::vector<std::vector<std::string>> problems_of(const ClusterView& cluster);
[[nodiscard]] std::string shown(const ClusterView& cluster, const Output& form);
[[nodiscard]] std::string shown(const std::vector<NodeView>& nodes, const Output& form,
                                bool headers);
[[nodiscard]] std::string shown(const std::vector<GroupView>& groups, const Output& form,
                                bool headers);
[[nodiscard]] std::string shown(const Contexts& contexts, const Output& form, bool headers);
[[nodiscard]] std::string shown(const std::vector<UserView>& users, const Output& form,
                                bool headers);
[[nodiscard]] std::string shown(const std::vector<RuleListView>& lists, const Output& form,
                                bool headers);
[[nodiscard]] std::string shown(const std::vector<SettingView>& settings, const Output& form,
                                bool headers);
[[nodiscard]] std::string shown(const Endpoint& endpoint, const Output& form);
[[nodiscard]] std::string shown(const AclVerdict& verdict, const Output& form);
// What has become of an order.
[[nodiscard]] std::string shown(const NodeView& node, const Output& form);
[[nodiscard]] std::string shown(const BackupView& backup, const Output& form);
[[nodiscard]] std::string shown(const AuditView& log, const Output& form);
[[nodiscard]] std::string shown_version(const std::string& version, const Output& form);
// One of a stream: a line, or a document of YAML. Programs get the payload in base64.
[[nodiscard]] std::string shown(const mqtt::Message& message, const Output& form);
// One line for people, as monitoring systems take it.
[[nodiscard]] std::string shown(const CheckResult& result, const Output& form);

}  // namespace quorate::ctl
