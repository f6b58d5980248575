// Named clusters, so that an administrator says once where a cluster is and what to show it.
//
// A file of JSON in the user's folder of settings, readable by the user only. It holds the paths of
// keys, never keys.
//
// Thread: main. Errors: InvalidArgument for a file that cannot be read, understood or written, with
// its name. Spec: operations §2 (contexts).
#pragma once

#include <map>
#include <string>

#include "broker/ctl/output.h"
#include "proto/base/result.h"

namespace quorate::ctl {

struct Contexts {
    std::string current;  // empty: none
    std::map<std::string, Endpoint> by_name;
};

[[nodiscard]] Json json_of(const Endpoint& from);

// QUORATECTL_CONFIG, or quorate/contexts.json below XDG_CONFIG_HOME or ~/.config; empty: there is
// no home.
[[nodiscard]] std::string contexts_path();

// A file that does not exist has no contexts.
[[nodiscard]] Result<Contexts> read_contexts(const std::string& path);
// In one step: whoever reads meanwhile finds the old file or the new one.
[[nodiscard]] Status write_contexts(const std::string& path, const Contexts& contexts);

}  // namespace quorate::ctl
