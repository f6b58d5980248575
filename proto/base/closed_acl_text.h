// What the broker and quoratectl say of a cluster that stays closed without an ACL list.
//
// Thread: any. Errors: none.
#pragma once

namespace quorate {

// It ends the refusal of a list that is not found, where `acl list` looks for it.
inline constexpr const char* kClosedWithoutLists =
    "the cluster stays closed since its last ACL list was removed; put a list, or open every topic "
    "with `quoratectl acl remove --open`";

}  // namespace quorate
