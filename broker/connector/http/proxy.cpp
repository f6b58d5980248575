#include "broker/connector/http/proxy.h"

#include <utility>

#include "proto/base/base64.h"

namespace quorate::broker::connector {

Result<HttpProxy> ProxySettings::prepare(const Secrets& secrets, pem::Mirror& mirror,
                                         std::vector<std::string>& hidden) const {
    TlsFiles tls{ca, {}, {}};
    if (const Status read = secrets.prepare(tls, mirror); !read) return read.error();
    HttpProxy proxy{url, username, {}, std::move(tls.ca)};
    if (username.empty()) return proxy;
    Result<std::string> password = read_credential(secrets, password_file);
    if (!password) return password.error();
    proxy.password = std::move(*password);
    hidden.push_back(proxy.password);
    hidden.push_back(encode_base64(username + ":" + proxy.password, Base64::Padded));
    return proxy;
}

ProxySettings read_proxy_settings(Section& parent) {
    if (!parent.has("proxy")) return {};
    if (parent.shape("proxy") == Section::Shape::Scalar)
        parent.fail("proxy", "proxy: expected a mapping, as in {url: \"http://proxy:3128\"}");
    Section proxy = parent.section("proxy");
    proxy.refuse_secret("password", "password_file");
    ProxySettings out{proxy.text("url"), proxy.text("username", ""),
                      proxy.text("password_file", ""), proxy.text("ca", "")};
    if (out.url.ends_with('/')) out.url.pop_back();
    if (out.url.find('@') != std::string::npos)
        proxy.fail("url", "proxy.url must not hold credentials; use username and password_file");
    // Without a port libcurl would take 1080, which nobody expects.
    const std::string_view port = std::string_view(out.url).substr(out.url.rfind(':') + 1);
    if (origin_of_url(out.url) != out.url || port.empty() ||
        port.find_first_not_of("0123456789") != std::string_view::npos)
        proxy.fail("url", "proxy.url: expected http://HOST:PORT or https://HOST:PORT");
    if (out.username.empty() != out.password_file.empty())
        proxy.fail("username", "proxy.username and proxy.password_file are needed together");
    if (out.username.find(':') != std::string::npos)
        proxy.fail("username", "proxy.username must not hold a colon");
    if (!out.ca.empty() && !out.url.starts_with("https:"))
        proxy.fail("ca", "proxy.ca needs a proxy.url that begins with https://");
    return out;
}

}  // namespace quorate::broker::connector
