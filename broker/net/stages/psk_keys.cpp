#include "broker/net/stages/psk_keys.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <utility>

#include <fmt/format.h>
#include <openssl/crypto.h>
#include <openssl/ssl.h>

#include "proto/base/text.h"

namespace quorate::broker {
namespace {

constexpr unsigned char kAes128GcmSha256[] = {0x13, 0x01};
// A shared key goes with suites of SHA-256 alone, so these come first.
constexpr const char* kSuites13 =
    "TLS_AES_128_GCM_SHA256:TLS_CHACHA20_POLY1305_SHA256:TLS_AES_256_GCM_SHA384";

int slot_of_keys() {
    static const int index =
        SSL_CTX_get_ex_new_index(0, nullptr, nullptr, nullptr, nullptr);  // of this program
    return index;
}

std::string_view key_for(SSL* ssl, std::string_view identity) {
    const auto* keys =
        static_cast<const PskKeys*>(SSL_CTX_get_ex_data(SSL_get_SSL_CTX(ssl), slot_of_keys()));
    return keys == nullptr ? std::string_view() : keys->find(identity);
}

const unsigned char* bytes(std::string_view text) {
    return reinterpret_cast<const unsigned char*>(text.data());
}

// TLS 1.3 takes a key as that of an earlier session. The identity travels in it, so that it is
// known afterwards which of the offered ones was used.
int find_session(SSL* ssl, const unsigned char* identity, std::size_t size,
                 SSL_SESSION** found) noexcept {
    *found = nullptr;
    const std::string_view name(reinterpret_cast<const char*>(identity), size);
    const std::string_view key = key_for(ssl, name);
    if (key.empty()) return 1;
    SSL_SESSION* const session = SSL_SESSION_new();
    const SSL_CIPHER* const cipher = SSL_CIPHER_find(ssl, kAes128GcmSha256);
    if (session == nullptr || cipher == nullptr ||
        SSL_SESSION_set1_master_key(session, bytes(key), key.size()) != 1 ||
        SSL_SESSION_set_cipher(session, cipher) != 1 ||
        SSL_SESSION_set_protocol_version(session, TLS1_3_VERSION) != 1 ||
        SSL_SESSION_set1_ticket_appdata(session, name.data(), name.size()) != 1) {
        SSL_SESSION_free(session);
        return 0;
    }
    *found = session;
    return 1;
}

unsigned find_key(SSL* ssl, const char* identity, unsigned char* into, unsigned room) noexcept {
    // Version 1.3 has asked above.
    if (identity == nullptr || SSL_version(ssl) == TLS1_3_VERSION) return 0;
    const std::string_view key = key_for(ssl, identity);
    if (key.empty() || key.size() > room) return 0;
    std::memcpy(into, key.data(), key.size());
    return static_cast<unsigned>(key.size());
}

int digit(char c) {
    if (c >= '0' && c <= '9') return c - '0';
    if (c >= 'a' && c <= 'f') return c - 'a' + 10;
    if (c >= 'A' && c <= 'F') return c - 'A' + 10;
    return -1;
}

// Empty when it is no key.
std::string from_hex(std::string_view text) {
    std::string out;
    if (text.size() % 2 != 0 || text.size() < 2 * PskKeys::kKeyBytesMin ||
        text.size() > 2 * PskKeys::kKeyBytesMax) {
        return out;
    }
    out.reserve(text.size() / 2);
    for (std::size_t i = 0; i < text.size(); i += 2) {
        const int high = digit(text[i]);
        const int low = digit(text[i + 1]);
        if (high < 0 || low < 0) return {};
        out.push_back(static_cast<char>(high * 16 + low));
    }
    return out;
}

}  // namespace

Result<std::unique_ptr<const PskKeys>> PskKeys::load(const std::string& file) {
    errno = 0;
    std::ifstream in(file, std::ios::binary);
    std::string text(kBytesMax + 1, '\0');
    in.read(text.data(), static_cast<std::streamsize>(text.size()));
    text.resize(static_cast<std::size_t>(in.gcount()));
    if (in.bad() || (text.empty() && errno != 0)) {
        return Error{ErrorCode::InvalidArgument, fmt::format("{}: {}", file, std::strerror(errno))};
    }
    auto made = std::make_unique<PskKeys>(Passkey{});
    const Status read = text.size() > kBytesMax
                            ? Error{ErrorCode::InvalidArgument, file + ": expected at most 16 MiB"}
                            : made->parse(text, file);
    OPENSSL_cleanse(text.data(), text.size());
    if (!read.ok()) return read.error();
    return std::unique_ptr<const PskKeys>(std::move(made));
}

Status PskKeys::parse(std::string_view text, const std::string& file) {
    for (std::size_t line = 1; !text.empty(); ++line) {
        const std::string_view item = take_line(text);
        if (item.empty() || item.starts_with('#')) continue;
        const std::size_t colon = std::min(item.rfind(':'), item.size());
        const std::string_view identity = item.substr(0, colon);
        std::string key = from_hex(item.substr(std::min(colon + 1, item.size())));
        if (!is_printable_name(identity, kIdentityBytesMax) || key.empty() ||
            keys_.contains(identity)) {
            return Error{ErrorCode::InvalidArgument,
                         fmt::format("{}:{}: expected identity:KEY with a unique identity and a "
                                     "key of 32 to 128 hexadecimal digits",
                                     file, line)};
        }
        keys_.emplace(identity, std::move(key));
    }
    if (!keys_.empty()) return {};
    return Error{ErrorCode::InvalidArgument, file + ": expected at least one identity:KEY line"};
}

PskKeys::~PskKeys() {
    for (auto& [identity, key] : keys_)
        OPENSSL_cleanse(key.data(), key.size());
}

void PskKeys::install(ssl_ctx_st* context) const {
    SSL_CTX_set_ex_data(context, slot_of_keys(), const_cast<PskKeys*>(this));
    SSL_CTX_set_psk_find_session_callback(context, find_session);
    SSL_CTX_set_psk_server_callback(context, find_key);
    SSL_CTX_set_ciphersuites(context, kSuites13);
    SSL_CTX_set_options(context, SSL_OP_NO_TICKET);
    SSL_CTX_set_num_tickets(context, 0);
}

std::string_view PskKeys::find(std::string_view identity) const {
    const auto found = keys_.find(identity);
    return found == keys_.end() ? std::string_view() : std::string_view(found->second);
}

std::string PskKeys::identity_of(ssl_st* ssl) {
    const auto* keys = SSL_CTX_get_ex_data(SSL_get_SSL_CTX(ssl), slot_of_keys());
    if (keys == nullptr) return {};
    if (SSL_version(ssl) != TLS1_3_VERSION) {
        const char* identity = SSL_get_psk_identity(ssl);
        return identity != nullptr ? identity : "";
    }
    void* data = nullptr;
    std::size_t size = 0;
    SSL_SESSION* const session = SSL_get_session(ssl);
    if (SSL_session_reused(ssl) != 1 || session == nullptr ||
        SSL_SESSION_get0_ticket_appdata(session, &data, &size) != 1 || data == nullptr) {
        return {};
    }
    return {static_cast<const char*>(data), size};
}

}  // namespace quorate::broker
