// The tombstone of a password file's line, which is written while the line is still there. Nodes
// may have different files, so it says of each node that has had the line whether it still does:
//
//   file +1 -2     node 1 has the line, node 2 has lost it, and no other member ever had it
//
// `:$tenant:NAME` follows if the line is or was in a tenant, as in a user's tombstone. That holds
// for all nodes, also for those that join later.
//
// Pure. Thread: any. Errors: none; a mark that cannot be read is left out.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "proto/base/ids.h"

namespace quorate::cluster {

enum class LineMark : uint8_t {
    Has,
    Lost,
    Retired,  // only in a change: the node is no member any more, and its mark is dropped
};

struct LineNote {
    std::map<NodeId, LineMark> marks;
    std::string tenant{};  // Empty in a change: it stays as it is.

    // Nothing: it is the tombstone of a user.
    [[nodiscard]] static std::optional<LineNote> read(std::string_view tombstone);
    [[nodiscard]] std::string text() const;
    [[nodiscard]] bool any(LineMark mark) const;
    // Takes the marks of `change`. Each node writes its own, so none can undo another's.
    void merge(const LineNote& change);
    // Whether a node whose files lack the name refuses it. One that never had the line gains
    // nothing by its absence, so it waits until the line is gone everywhere.
    [[nodiscard]] bool binds(NodeId node) const {
        return marks.contains(node) || !any(LineMark::Has);
    }
};

}  // namespace quorate::cluster
