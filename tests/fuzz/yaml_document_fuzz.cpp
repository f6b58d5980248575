// libFuzzer target: any bytes as a YAML file.
// Oracle: refused with the name of the file, or accepted; only what is accepted can be rewritten.
#include <cstdint>
#include <cstdlib>
#include <string_view>

#include "broker/config/yaml_document.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using namespace quorate::broker;
    const YamlSource source{{reinterpret_cast<const char*>(data), size}, "f"};
    const quorate::Status read = check_yaml(source);
    if (!read.ok() && !read.error().message.starts_with("f:")) std::abort();
    if (plain_yaml(source).ok() && !read.ok()) std::abort();
    return 0;
}
