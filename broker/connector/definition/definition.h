// Reads connector definitions: the key `connectors` of a YAML document.
//
// Thread: any. Errors: InvalidArgument as "FILE:LINE: connector NAME: cause". One mistake refuses
// the whole text, and so does a loop or a long chain of rules among its connectors.
#pragma once

#include <cstddef>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/connector/definition/driver.h"
#include "broker/connector/definition/loop_graph.h"

namespace quorate::broker::connector {

inline constexpr std::size_t kConnectorsMax = 256;
inline constexpr std::size_t kDefinitionBytesMax = std::size_t{1536} << 10U;
// Every node holds them all in memory.
inline constexpr std::size_t kAllDefinitionsBytesMax = std::size_t{32} << 20U;
inline constexpr uint32_t kPartitionsMax = 64;
inline constexpr std::size_t kSubscriptionsMax = 1000;
inline constexpr uint64_t kQueueMessagesMax = 12'000'000;  // a shard allows no more
inline constexpr uint64_t kHistoryBytesMax = uint64_t{32} << 30U;

// A key or value that nodes below some feature level cannot read.
struct NewerKey {
    uint32_t level = 0;  // 0: there is none
    std::string text{};  // for a message
};

struct Definition {
    Settings settings;
    std::string kind;
    // A document with this connector alone, without comments, anchors or merge keys. Equal
    // definitions have equal texts, and read_definitions() reads it.
    std::string text;
    std::string redacted_text{};  // without what may be a key; empty: it has none
    NewerKey newest_key;
    bool names_partitions = false;  // or has the default
    std::string client_id{};        // that a bridge names; empty: default_client_id()
    std::shared_ptr<const Driver> driver;
    std::vector<std::string> warnings;  // each as "connector NAME: cause"

    [[nodiscard]] bool is_rule() const { return kind == "republish"; }
    [[nodiscard]] bool is_bridge() const { return kind == "mqtt"; }
    [[nodiscard]] bool is_history() const { return settings.queue.history_age_s > 0; }
    [[nodiscard]] Flow flow() const;
};

struct DefinitionSource {
    std::string_view bytes;
    std::string_view file;  // for messages
    // It is a node's configuration: other top-level keys are ignored, and it may define nothing.
    bool configuration = false;
    // For generated text, messages name [i] in place of line i + 1, or `file` alone without one.
    std::span<const std::string> places{};
    // False for `connector browse` and `connector test`, which help to find the points.
    bool needs_points = true;
};

[[nodiscard]] Result<std::vector<Definition>> read_definitions(const DefinitionSource& source,
                                                               std::span<const Kind> kinds);

// The definition as if it had this `partitions`. Requires: it does not name a number itself.
[[nodiscard]] Result<Definition> with_partitions(const Definition& definition, uint32_t partitions,
                                                 std::span<const Kind> kinds);

// Returns the client ID of a bridge that names none. `cluster` is a cluster ID in 16 hex digits.
[[nodiscard]] std::string default_client_id(std::string_view cluster, std::string_view connector);
// Whether the bridge names the ID that it would have by default in some cluster, as after a
// restore.
[[nodiscard]] bool names_default_client_id(const Definition& bridge);
// Returns the definition as if it named this client ID. Requires: it is a bridge.
[[nodiscard]] Result<Definition> with_client_id(const Definition& bridge,
                                                const std::string& client_id,
                                                std::span<const Kind> kinds);

// Reads ca, cert and key, and checks that the last two come together.
[[nodiscard]] TlsFiles read_tls_files(Section& tls);

}  // namespace quorate::broker::connector
