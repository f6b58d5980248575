// The readers of definitions are linked without the rest of quoratectl. They ask no server.
#include <cstdlib>

#include "broker/ctl/admin_client.h"

namespace quorate::ctl {

std::optional<Refusal> AdminClient::call(const Call&, const google::protobuf::Message&,
                                         google::protobuf::Message&) {
    std::abort();
}

std::optional<Refusal> AdminClient::call(const Call&, google::protobuf::Message&) {
    std::abort();
}

}  // namespace quorate::ctl
