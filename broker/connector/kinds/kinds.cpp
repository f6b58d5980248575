#include "broker/connector/kinds/kinds.h"

#include <array>

#include "broker/connector/bacnet/bacnet.h"
#include "broker/connector/bridge/bridge.h"
#include "broker/connector/history/history.h"
#include "broker/connector/http/http.h"
#include "broker/connector/kafka/kafka.h"
#include "broker/connector/modbus/modbus.h"
#include "broker/connector/opcua/opcua.h"
#include "broker/connector/postgres/postgres.h"
#include "broker/connector/republish/republish.h"

namespace quorate::broker::connector {

std::span<const Kind> all_kinds() {
    // CMakeLists.txt defines each reader: read_FOLDER, or null if the build lacks it.
    static constexpr std::array kKinds{
        Kind{"mqtt", Queues::DataIfOut, QUORATE_READ_BRIDGE, ""},
        Kind{"http", Queues::Data, QUORATE_READ_HTTP, "QUORATE_HTTP_CONNECTOR"},
        Kind{"kafka", Queues::Data, QUORATE_READ_KAFKA, "QUORATE_KAFKA"},
        Kind{"modbus", Queues::Commands, QUORATE_READ_MODBUS, "QUORATE_MODBUS", "", Role::Gateway},
        Kind{"opcua", Queues::Commands, QUORATE_READ_OPCUA, "QUORATE_OPCUA",
             "Debian 12 has no open62541, so use the container image or the package for Debian 13",
             Role::BrowsableGateway},
        Kind{"bacnet", Queues::Commands, QUORATE_READ_BACNET, "QUORATE_BACNET", "",
             Role::BrowsableGateway},
        Kind{"postgres", Queues::Data, QUORATE_READ_POSTGRES, "QUORATE_POSTGRES"},
        Kind{"republish", Queues::Data, QUORATE_READ_REPUBLISH, ""},
        Kind{"history", Queues::Log, QUORATE_READ_HISTORY, ""},
    };
    return kKinds;
}

}  // namespace quorate::broker::connector
