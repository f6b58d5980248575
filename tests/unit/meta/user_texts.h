// A table of users as a map, for comparisons.
#pragma once

#include "cluster/meta/meta_records.h"

namespace quorate::cluster {

inline MetaTexts texts_of(const UserTable& table) {
    MetaTexts out;
    table.scan("", [&out](const UserTable::Entry& entry) { return out.insert(entry).second; });
    return out;
}

}  // namespace quorate::cluster
