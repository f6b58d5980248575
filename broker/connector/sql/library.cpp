#include "broker/connector/sql/library.h"

#include <cstddef>
#include <cstdlib>

#include <sqlite3.h>

namespace quorate::broker::connector::sqlite {
namespace {

thread_local Budget* scope_budget = nullptr;
thread_local uint64_t scope_now_us = 0;

struct alignas(std::max_align_t) BlockHeader {
    std::size_t bytes = 0;  // with the header
    // It is returned only in a Scope of this budget, so the pointer is compared and never followed.
    const Budget* budget = nullptr;
};

BlockHeader* header_of(void* block) {
    return static_cast<BlockHeader*>(block) - 1;
}

void* counted_realloc(void* block, int size) noexcept {
    BlockHeader* const old = block == nullptr ? nullptr : header_of(block);
    const BlockHeader before = old == nullptr ? BlockHeader{0, scope_budget} : *old;
    Budget* const budget = before.budget == scope_budget ? scope_budget : nullptr;
    const std::size_t bytes = sizeof(BlockHeader) + static_cast<std::size_t>(size);
    if (budget != nullptr && bytes > before.bytes && !budget->take_heap(bytes - before.bytes))
        return nullptr;
    auto* const header = static_cast<BlockHeader*>(std::realloc(old, bytes));
    if (header == nullptr) std::abort();  // as everywhere when the process is out of memory
    if (budget != nullptr && bytes < before.bytes) budget->return_heap(before.bytes - bytes);
    *header = {bytes, before.budget};
    return header + 1;
}

void counted_free(void* block) noexcept {
    BlockHeader* const header = header_of(block);
    if (scope_budget != nullptr && header->budget == scope_budget)
        scope_budget->return_heap(header->bytes);
    std::free(header);
}

bool install_allocator() noexcept {
    sqlite3_mem_methods methods{};
    methods.xMalloc = [](int size) { return counted_realloc(nullptr, size); };
    methods.xFree = counted_free;
    methods.xRealloc = counted_realloc;
    methods.xSize = [](void* block) {
        return static_cast<int>(header_of(block)->bytes - sizeof(BlockHeader));
    };
    methods.xRoundup = [](int size) { return (size + 7) & ~7; };
    methods.xInit = [](void* /*data*/) { return SQLITE_OK; };
    methods.xShutdown = [](void* /*data*/) {};
    // SQLite's own statistics would make all connections share a mutex.
    return sqlite3_config(SQLITE_CONFIG_MALLOC, &methods) == SQLITE_OK &&
           sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0) == SQLITE_OK;
}

// Before main(): SQLite takes no allocator once anything in the process has initialized it.
const bool kAllocatorInstalled = install_allocator();

const char* register_fileless_vfs() {
    if (!kAllocatorInstalled || sqlite3_initialize() != SQLITE_OK) return nullptr;
    static sqlite3_vfs vfs = *sqlite3_vfs_find(nullptr);
    vfs.zName = "quorate";
    vfs.xOpen = [](sqlite3_vfs* /*self*/, const char* /*name*/, sqlite3_file* file, int /*flags*/,
                   int* /*granted*/) {
        file->pMethods = nullptr;
        return SQLITE_CANTOPEN;
    };
    vfs.xCurrentTimeInt64 = [](sqlite3_vfs* /*self*/, sqlite3_int64* julian_ms) {
        constexpr sqlite3_int64 kUnixEpochJulianMs = 210'866'760'000'000;
        *julian_ms = kUnixEpochJulianMs + static_cast<sqlite3_int64>(scope_now_us / 1000);
        return SQLITE_OK;
    };
    return sqlite3_vfs_register(&vfs, 0) == SQLITE_OK ? vfs.zName : nullptr;
}

}  // namespace

const char* fileless_vfs() {
    static const char* const name = register_fileless_vfs();
    return name;
}

Scope::Scope(Budget& budget, uint64_t now_us) {
    scope_budget = &budget;
    scope_now_us = now_us;
}

Scope::~Scope() {
    scope_budget = nullptr;
}

}  // namespace quorate::broker::connector::sqlite
