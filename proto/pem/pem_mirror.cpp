#include "proto/pem/pem_mirror.h"

#include <chrono>
#include <cstring>
#include <utility>

#include "proto/base/text_file.h"
#include "proto/pem/pem_file.h"

namespace quorate::pem {
namespace {

constexpr std::chrono::seconds kRefreshEvery{1};

void wipe_text(std::string& text) {
    ::explicit_bzero(text.data(), text.size());
}

}  // namespace

Mirror::~Mirror() {
    thread_.stop();
    for (Copy& copy : copies_)
        wipe_text(copy.text);
}

Status Mirror::add(std::string& file) {
    if (file.empty()) return {};
    Result<std::string> text = read_text(file);
    if (!text) return text.error();
    Result<std::string> bytes = read_file_bytes(file, kFileBytesMax);
    if (!bytes) return bytes.error();
    const bool plain = *bytes == *text;
    const bool wide = bytes->find("-----BEGIN ") == std::string::npos;
    wipe_text(*bytes);
    MemoryFile memory;
    if (plain || !memory.write(*text)) {
        wipe_text(*text);
        if (plain || !wide) return {};  // OpenSSL itself copes with CR LF and a byte order mark
        return Error{ErrorCode::InvalidArgument,
                     "\"" + file + "\" cannot be decoded without /proc; save it as UTF-8"};
    }
    const std::lock_guard lock(mutex_);
    copies_.push_back({std::exchange(file, memory.path()), std::move(*text), std::move(memory)});
    return thread_.try_start(kRefreshEvery, [this] {
        refresh();
        return kRefreshEvery;
    });
}

void Mirror::refresh() {
    const std::lock_guard lock(mutex_);
    for (Copy& copy : copies_) {
        Result<std::string> text = read_text(copy.file);
        if (!text) continue;
        if (*text != copy.text && copy.memory.write(*text)) copy.text.swap(*text);
        wipe_text(*text);
    }
}

}  // namespace quorate::pem
