// Any bytes as a PEM file, a PSK file and a cipher list.
#include <cstdint>

#include "broker/net/stages/psk_keys.h"
#include "broker/net/stages/tls_protocol.h"
#include "proto/pem/pem_file.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using namespace quorate;
    const std::string_view bytes(reinterpret_cast<const char*>(data), size);
    if (const auto text = pem::decode(bytes)) {
        ASSERT(text->find_first_of(std::string_view("\r\0", 2)) == std::string::npos,
               "a carriage return or a NUL is left");
        pem::parse_bundle(*text).ignore_because("only crashes count");
    }
    if (const auto keys = broker::PskKeys::parse(bytes, "f"); !keys)
        ASSERT(keys.error().message.starts_with("f:"), "an error does not name the file");
    broker::TlsOptions options;
    options.ciphers = options.ciphersuites = options.groups = bytes.substr(0, 256);
    for (const broker::TlsFault& fault : broker::check_tls_protocol(options))
        ASSERT(fault.expected.starts_with("expected "), "a fault does not say what is expected");
    return 0;
}
