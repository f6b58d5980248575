// Takes the place of server.cpp in a build without QUIC.
#include "broker/edge/quic/server.h"

namespace quorate::broker::quic {

Result<std::vector<std::unique_ptr<UdpHandler>>> make_servers(std::span<UdpHost* const>,
                                                              const QuicConfig&) {
    return Error{ErrorCode::InvalidArgument,
                 "this build has no QUIC support; rebuild with -DQUORATE_QUIC=ON"};
}

}  // namespace quorate::broker::quic
