#include "broker/connector/api/secrets.h"

#include "proto/base/text_file.h"

namespace quorate::broker::connector {

std::string Secrets::path(const std::string& file) const {
    return file.starts_with('/') || directory_.empty() ? file : directory_ + "/" + file;
}

Result<std::string> Secrets::line(const std::string& file) const {
    constexpr std::size_t kSecretBytesMax = std::size_t{16} << 10U;
    return read_secret_line(path(file), kSecretBytesMax);
}

}  // namespace quorate::broker::connector
