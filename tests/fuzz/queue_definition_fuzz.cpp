// libFuzzer target: any bytes as the stored record of a declared queue, and as a file of queues for
// `quoratectl apply`.
// Oracle: an accepted record reads back from its text, and a file is refused with its name.
#include <cstdint>
#include <cstdlib>

#include <yaml-cpp/yaml.h>

#include "broker/config/yaml_document.h"
#include "broker/ctl/definitions/kind.h"
#include "cluster/meta/queue_table.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using namespace quorate;
    const std::string_view text(reinterpret_cast<const char*>(data), size);
    const auto record = cluster::QueueRecord::parse("#queue jobs", text);
    if (record && cluster::QueueRecord::parse(record->key(), record->text()) != record)
        std::abort();
    const auto root = broker::read_yaml({text, "f"});
    if (!root || !root->IsMap() || !(*root)["queues"]) return 0;
    ctl::Definitions queues;
    const Status read = ctl::kQueues.read(*root, {"", "", "f"}, queues);
    if (!read.ok() && !read.error().message.starts_with("f:")) std::abort();
    return 0;
}
