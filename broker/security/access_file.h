// The access rules that count on a node: for each listener those of its file, or else of
// `auth.acl`, then the cluster's lists by their names.
//
// Thread: any. Errors: Io and InvalidArgument, with file or list and line; then nothing of it
// counts.
#pragma once

#include <map>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "broker/access/access_rules.h"
#include "broker/config/checks.h"
#include "broker/config/config.h"
#include "cluster/runtime/cluster.h"
#include "proto/base/result.h"

namespace quorate::broker {

// The rules and warnings of all files. Null when the configuration names no ACL file.
[[nodiscard]] Result<std::shared_ptr<const AccessRules>> load_access_rules(const Config& config);
// Adds the errors and warnings of each file, under the first option that names it.
void check_acl_files(const Config& config, std::vector<ConfigProblem>& problems);
struct ParsedList {
    std::string text;
    AccessRules rules;
};
using ParsedLists = std::map<std::string, std::shared_ptr<const ParsedList>>;  // by name

// `parsed`, unless it is null, saves parsing the lists that it has, and gets those of `of_cluster`.
// `of_file` may be null. `closed`: every listener has an ACL, even if there is no list. Null: there
// is no ACL at all.
[[nodiscard]] Result<std::shared_ptr<const AccessRules>> join_access_rules(
    std::shared_ptr<const AccessRules> of_file, const cluster::MetaRules& of_cluster,
    std::span<const std::string> listeners, bool closed = false, ParsedLists* parsed = nullptr);
// The warnings about the dead rules of `joined`, which is made of `of_file` and the cluster's
// lists. Without `changed`: all but those within a file. With it: those between one of these lists
// and another list or a file, if these replaced their namesakes; a null one is removed.
using ChangedLists = std::map<std::string_view, const AccessRules*>;
[[nodiscard]] std::vector<std::string> dead_rule_warnings(const AccessRules* of_file,
                                                          const AccessRules* joined,
                                                          const ChangedLists* changed = nullptr);

// The file that applies to the listener; empty: none.
[[nodiscard]] const std::string& acl_file_of(const Config& config, const ListenerConfig& listener);

// The URLs of the listeners on which a client may choose another's ID unintended.
[[nodiscard]] std::vector<std::string> unsettled_listeners(const Config& config);

// The URLs of the configured listeners, as rules name them.
[[nodiscard]] std::vector<std::string> listener_urls(const Config& config);

// Whether some listener has no ACL under these rules, which may be null.
[[nodiscard]] bool leaves_open(const AccessRules* rules);

}  // namespace quorate::broker
