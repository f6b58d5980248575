// What SQLite takes only for the whole process: the allocator, and the file system with its clock.
// Another library may use SQLite too, as a plug-in of SASL does. Its memory is not counted, and it
// keeps the default file system.
//
// Thread: any.
#pragma once

#include <cstdint>

#include "broker/connector/sql/budget.h"

namespace quorate::broker::connector::sqlite {

// Initializes SQLite, and returns the name of a file system that opens no file. Null: that failed.
// Requires: no Scope, because what it allocates stays.
[[nodiscard]] const char* fileless_vfs();

// While it lives, SQLite's memory on this thread is taken from `budget`, and its "now" is `now_us`.
// Every call on a connection needs one, with the same budget.
class Scope {
  public:
    explicit Scope(Budget& budget, uint64_t now_us = 0);
    ~Scope();
    Scope(const Scope&) = delete;
    Scope& operator=(const Scope&) = delete;
};

}  // namespace quorate::broker::connector::sqlite
