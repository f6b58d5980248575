// `WillAuthor`: what has to be known of who left a will, to judge it when it is due. Its bytes are
// stored with the will (MessageView::author):
//
//   u8 version | u8 flags | user | client id | common name | listener | u8 family | u16 port
//   | 16 bytes of address | u32 number of groups | groups | u8 basis | u64 mark | u16 prefix_bytes
//   | u64 certificate, if there is one | identity and u64 mark of the shared key, if there is one
//
// Version 1, which is only read, ends behind the groups. Version 3 is version 2 for a delayed
// message.
//
// Thread: any; a value. Errors: read_author() gives nothing for bytes that are no such record.
// Spec: G9.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/net/address.h"

namespace quorate::broker {

struct WillAuthor {
    // What let him in, and may have been taken back. The numbers are stored.
    enum class Basis : uint8_t {
        Other,
        SomeUser,  // of version 1: of the file or of the cluster, and without a mark
        FileUser,
        ClusterUser,
        TokenKey,
    };

    std::string username;
    std::string client_id;
    std::string common_name;
    std::string listener;  // its URL
    PeerAddress peer;
    std::vector<std::string> groups;
    Basis basis = Basis::Other;
    uint64_t mark = 0;          // of the password or the key
    bool token = false;         // a token said what he may do,
    bool token_allows = false;  // and this will is among it
    bool delayed = false;       // it may wait when its connection is over
    // What he showed to TLS, beside any basis: marks of TlsContext; 0 and empty: nothing.
    uint64_t certificate = 0;
    std::string key_identity;
    uint64_t key = 0;
    // A will in quarantine is judged as he left it: with RETAIN, and without the prefix.
    bool retain = false;
    uint16_t prefix_bytes = 0;
    bool of_tenant = false;  // which its client ID names
    // It is of a delayed message, which no withdrawn password, key or certificate stops (G20).
    bool of_message = false;
};

[[nodiscard]] std::string write_author(const WillAuthor& author);
[[nodiscard]] std::optional<WillAuthor> read_author(std::string_view bytes);

}  // namespace quorate::broker
