#include "broker/connector/api/secrets.h"

#include "proto/base/text_file.h"
#include "proto/pem/pem_file.h"

namespace quorate::broker::connector {

std::string Secrets::path(const std::string& file) const {
    return file.starts_with('/') || directory_.empty() ? file : directory_ + "/" + file;
}

Result<std::string> Secrets::line(const std::string& file) const {
    constexpr std::size_t kSecretBytesMax = std::size_t{16} << 10U;
    return read_secret_line(path(file), kSecretBytesMax);
}

Status Secrets::prepare(TlsFiles& files, pem::Mirror& mirror) const {
    if (!files.ca.empty()) {
        if (const auto ca = pem::read_authorities(path(files.ca)); !ca) return ca.error();
    }
    if (!files.cert.empty()) {
        const auto chain = pem::read_chain(path(files.cert));
        if (!chain) return chain.error();
        const auto key = pem::read_private_key(path(files.key), "", chain->certificates[0].get());
        if (!key) return key.error();
    }
    for (std::string* file : {&files.ca, &files.cert, &files.key}) {
        if (!file->empty()) *file = path(*file);
        if (Status added = mirror.add(*file); !added) return added;
    }
    return {};
}

}  // namespace quorate::broker::connector
