#include "broker/net/stages/psk_keys.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include <fmt/format.h>
#include <openssl/crypto.h>
#include <openssl/ssl.h>

#include "proto/base/text.h"
#include "proto/base/text_file.h"

namespace quorate::broker {
namespace {

constexpr unsigned char kAes128GcmSha256[] = {0x13, 0x01};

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

std::string_view unquoted(std::string_view text) {
    text = trim_blanks(text);
    const bool quoted = text.size() >= 2 && text.front() == text.back() &&
                        (text.front() == '"' || text.front() == '\'');
    return quoted ? text.substr(1, text.size() - 2) : text;
}

struct Entry {
    std::string_view identity;
    std::string_view digits;  // empty: the text does not end in a colon and a key
};

// An identity may contain colons.
Entry split_entry(std::string_view text) {
    const std::size_t colon = text.rfind(':');
    if (colon == std::string_view::npos) return {};
    std::string_view digits = unquoted(text.substr(colon + 1));
    if (digits.starts_with("0x") || digits.starts_with("0X")) digits.remove_prefix(2);
    if (std::ranges::any_of(digits, [](char c) { return digit(c) < 0; })) return {};
    return {unquoted(text.substr(0, colon)), digits};
}

// A # begins a comment only after a key, since an identity may contain one too.
Entry entry_of(std::string_view line) {
    const std::size_t comment = std::min(line.find(" #"), line.find("\t#"));
    const Entry entry = split_entry(line.substr(0, comment));
    return entry.digits.empty() ? split_entry(line) : entry;
}

// As in mosquitto, an odd number of digits has a 0 in front.
std::string from_hex(std::string_view digits) {
    std::string out((digits.size() + 1) / 2, '\0');
    std::size_t at = digits.size() % 2;
    for (const char each : digits) {
        char& byte = out[at++ / 2];
        byte = static_cast<char>(byte * 16 + digit(each));
    }
    return out;
}

}  // namespace

Result<std::unique_ptr<const PskKeys>> PskKeys::load(const std::string& file) {
    Result<std::string> content = read_file_bytes(file, kBytesMax);
    if (!content) return Error{ErrorCode::InvalidArgument, content.error().message};
    auto keys = parse(*content, file);
    OPENSSL_cleanse(content->data(), content->size());
    return keys;
}

Result<std::unique_ptr<const PskKeys>> PskKeys::parse(std::string_view content,
                                                      const std::string& file) {
    auto made = std::make_unique<PskKeys>(Passkey{});
    const Status read =
        for_each_line(content, file, [&made](const TextLine& line) { return made->add(line); });
    if (!read) return read.error();
    if (made->keys_.empty())
        return Error{ErrorCode::InvalidArgument,
                     file + ": expected at least one identity:KEY line"};
    return std::unique_ptr<const PskKeys>(std::move(made));
}

Status PskKeys::add(const TextLine& line) {
    const Entry entry = entry_of(line.text);
    if (entry.digits.empty())
        return line.error("expected identity:KEY, with the key in hexadecimal digits");
    if (!is_printable_name(entry.identity, kIdentityBytesMax)) {
        return line.error(fmt::format(
            "expected an identity of 1 to {} bytes without control characters", kIdentityBytesMax));
    }
    if (entry.digits.size() > 2 * kKeyBytesMax)
        return line.error(fmt::format("expected a key of at most {} bytes", kKeyBytesMax));
    if (keys_.contains(entry.identity))
        return line.error("expected each identity once; an earlier line has this one");
    const std::string& key = keys_.emplace(entry.identity, from_hex(entry.digits)).first->second;
    if (key.size() < kKeyBytesAdvised && warning_.empty()) {
        warning_ = line.error(fmt::format("a key of fewer than {} bytes can be guessed from a "
                                          "recorded handshake",
                                          kKeyBytesAdvised))
                       .message;
    }
    return {};
}

PskKeys::~PskKeys() {
    for (auto& [identity, key] : keys_)
        OPENSSL_cleanse(key.data(), key.size());
}

void PskKeys::install(ssl_ctx_st* context) const {
    SSL_CTX_set_ex_data(context, slot_of_keys(), const_cast<PskKeys*>(this));
    SSL_CTX_set_psk_find_session_callback(context, find_session);
    SSL_CTX_set_psk_server_callback(context, find_key);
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
