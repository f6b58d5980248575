#include "broker/connector/kinds/kinds.h"

#include <array>

#include "broker/connector/bridge/bridge.h"
#include "broker/connector/http/http.h"
#include "broker/connector/kafka/kafka.h"
#include "broker/connector/modbus/modbus.h"
#include "broker/connector/postgres/postgres.h"

namespace quorate::broker::connector {

std::span<const Kind> all_kinds() {
    static constexpr std::array kKinds{
#ifdef QUORATE_HAS_BRIDGE
        Kind{"mqtt", read_bridge, ""},
#else
        Kind{"mqtt", nullptr, ""},
#endif
#ifdef QUORATE_HAS_HTTP
        Kind{"http", read_http, "QUORATE_HTTP_CONNECTOR"},
#else
        Kind{"http", nullptr, "QUORATE_HTTP_CONNECTOR"},
#endif
#ifdef QUORATE_HAS_KAFKA
        Kind{"kafka", read_kafka, "QUORATE_KAFKA"},
#else
        Kind{"kafka", nullptr, "QUORATE_KAFKA"},
#endif
#ifdef QUORATE_HAS_MODBUS
        Kind{"modbus", read_modbus, "QUORATE_MODBUS"},
#else
        Kind{"modbus", nullptr, "QUORATE_MODBUS"},
#endif
#ifdef QUORATE_HAS_POSTGRES
        Kind{"postgres", read_postgres, "QUORATE_POSTGRES"},
#else
        Kind{"postgres", nullptr, "QUORATE_POSTGRES"},
#endif
    };
    return kKinds;
}

}  // namespace quorate::broker::connector
