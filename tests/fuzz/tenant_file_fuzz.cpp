// libFuzzer target: any bytes as a file of tenants for `quoratectl apply`.
// Oracle: refused with the name of the file, or each tenant reads back from its stored text.
#include <cstdint>
#include <cstdlib>

#include <yaml-cpp/yaml.h>

#include "broker/config/yaml_document.h"
#include "broker/ctl/definitions/keys.h"
#include "proto/mqtt/tenant_record.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using namespace quorate;
    const auto root = broker::read_yaml({{reinterpret_cast<const char*>(data), size}, "f"});
    if (!root || !root->IsMap() || !(*root)["tenants"]) return 0;
    ctl::Definitions tenants;
    Status read = ctl::kTenants.read(*root, {"", "", "f"}, tenants);
    if (read.ok()) read = ctl::kTenants.check(tenants);
    if (!read.ok()) {
        if (!read.error().message.starts_with("f:")) std::abort();
        return 0;
    }
    for (const ctl::Definition& each : tenants) {
        const auto put = ctl::entry_of<v1::TenantPutRequest>(each);
        const mqtt::TenantRecord record{
            put.name(), put.prefix(), {put.quotas().connections(), put.quotas().sessions()}};
        if (mqtt::parse_tenant(mqtt::tenant_key(record.name), mqtt::tenant_text(record)) != record)
            std::abort();
    }
    return 0;
}
