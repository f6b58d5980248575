#include "broker/connector/bridge/dialer.h"

#include <initializer_list>
#include <utility>

#include <poll.h>

#include <fmt/format.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "broker/connector/bridge/core/mapping.h"
#include "broker/connector/bridge/transport/tcp_stream.h"
#include "broker/connector/bridge/transport/websocket_client.h"
#include "proto/base/base64.h"
#include "proto/base/environment.h"
#include "proto/base/text_file.h"

namespace quorate::broker::connector::bridge {
namespace {

// The rest of the line, as mosquitto takes it. Empty if the section lacks the directive.
Result<std::string> mosquitto_secret(const Credentials& credentials, const Secrets& secrets,
                                     std::string_view directive, std::string_view old_name) {
    const std::string file = secrets.path(credentials.mosquitto_file);
    const Result<std::string> bytes = read_file_bytes(file, std::size_t{1} << 20U);
    if (!bytes) return bytes.error();
    std::string value;
    bool inside = false;
    bool found = false;
    const Status read = for_each_line(*bytes, file, [&](const TextLine& line) {
        const std::string_view name = line.text.substr(0, line.text.find_first_of(" \t"));
        const std::string_view rest = trim_blanks(line.text.substr(name.size()));
        if (name == "connection") {
            const Result<std::vector<Word>> words = split_words({"", 0, rest});
            inside =
                words && !words->empty() && words->front().text == credentials.mosquitto_connection;
            found = found || inside;
        } else if (inside && (name == directive || name == old_name)) {
            value = rest;
        }
        return Status();
    });
    if (!read) return read.error();
    if (found) return value;
    return Error{ErrorCode::NotFound,
                 fmt::format("{} has no connection {}", file, credentials.mosquitto_connection)};
}

// A shared access signature of Azure IoT Hub.
Result<std::string> sas_token(std::string_view key, const std::string& resource, int64_t expiry_s) {
    std::string secret(key.size(), '\0');
    int size =
        EVP_DecodeBlock(reinterpret_cast<uint8_t*>(secret.data()),
                        reinterpret_cast<const uint8_t*>(key.data()), static_cast<int>(key.size()));
    size -= key.ends_with("==") ? 2 : key.ends_with('=') ? 1 : 0;
    if (size <= 0) return Error{ErrorCode::InvalidArgument, "the device key is not base64"};
    const std::string uri = url_encode(resource);
    const std::string text = fmt::format("{}\n{}", uri, expiry_s);
    std::string signature(32, '\0');
    HMAC(EVP_sha256(), secret.data(), size, reinterpret_cast<const uint8_t*>(text.data()),
         text.size(), reinterpret_cast<uint8_t*>(signature.data()), nullptr);
    return fmt::format("SharedAccessSignature sr={}&sig={}&se={}", uri,
                       url_encode(encode_base64(signature, Base64::Padded)), expiry_s);
}

Result<TlsSettings> tls_settings(const BridgeSettings& settings, const Endpoint& endpoint,
                                 const Secrets& secrets, pem::Mirror& mirror) {
    TlsSettings tls = settings.tls;
    if (const Status read = secrets.prepare(tls.files, mirror); !read) return read.error();
    if (!tls.ca_dir.empty()) tls.ca_dir = secrets.path(tls.ca_dir);
    if (tls.server_name.empty()) tls.server_name = endpoint.host;
    if (tls.alpn.empty() && settings.profile == Profile::AwsIot && endpoint.port == 443 &&
        !endpoint.websocket)
        tls.alpn = tls.files.cert.empty() ? "mqtt" : "x-amzn-mqtt-ca";
    if (tls.psk_identity.empty()) return tls;
    const Credentials& credentials = settings.credentials;
    Result<std::string> psk = credentials.psk_file.empty()
                                  ? mosquitto_secret(credentials, secrets, "bridge_psk", "")
                                  : secrets.line(credentials.psk_file);
    if (!psk) return psk.error();
    if (psk->empty()) return Error{ErrorCode::InvalidArgument, "the pre-shared key is empty"};
    tls.psk = std::move(*psk);
    return tls;
}

Status finish_handshake(Stream& stream, const Interrupt& interrupt, const Deadline& deadline) {
    while (!interrupt.requested() && deadline.left().count() > 0) {
        const Result<bool> done = stream.handshake();
        if (!done) return done.error();
        if (*done) return {};
        const short events = stream.wants_write() ? POLLIN | POLLOUT : POLLIN;
        if (!stream.has_buffered()) (void)interrupt.wait(stream.fd(), events, deadline.left());
    }
    return Error{ErrorCode::Unavailable, "the handshake did not finish in time"};
}

}  // namespace

Result<Login> read_login(const BridgeSettings& settings, const Endpoint& endpoint,
                         const Secrets& secrets) {
    const Credentials& credentials = settings.credentials;
    Login login;
    if (!credentials.user.empty()) login.user = credentials.user;
    Result<std::string> password = std::string();
    if (!credentials.password_file.empty()) {
        password = secrets.line(credentials.password_file);
    } else if (!credentials.device_key_file.empty()) {
        const Result<std::string> key = secrets.line(credentials.device_key_file);
        if (!key) return key.error();
        const Time expiry = SystemClock().wall() + credentials.token_lifetime;
        password =
            sas_token(trim_blanks(*key), endpoint.host + "/devices/" + settings.options.client_id,
                      std::chrono::ceil<std::chrono::seconds>(expiry).count());
        login.renew_after = credentials.token_lifetime * 3 / 4;
    } else if (!credentials.mosquitto_file.empty() && login.user) {
        password = mosquitto_secret(credentials, secrets, "remote_password", "password");
    }
    if (!password) return password.error();
    if (password->size() > UINT16_MAX)
        return Error{ErrorCode::InvalidArgument, "the password is too long for MQTT"};
    if (!password->empty()) login.password = std::move(*password);
    return login;
}

Result<std::unique_ptr<Stream>> dial(const BridgeSettings& settings, const Endpoint& endpoint,
                                     const Secrets& secrets, const Interrupt& interrupt) {
    const Deadline deadline(settings.connect_timeout);
    const auto failure = [&](const Error& error) {
        return Error{error.code,
                     fmt::format("cannot connect to {}: {}", endpoint.text(), error.message)};
    };
    auto stream = connect_tcp(endpoint, settings.bind, interrupt, deadline);
    if (stream && endpoint.tls) {
        pem::Mirror mirror;
        const Result<TlsSettings> tls = tls_settings(settings, endpoint, secrets, mirror);
        if (!tls) return failure(tls.error());
        stream = start_tls(std::move(*stream), *tls);
    }
    if (!stream) return failure(stream.error());
    Status ready = finish_handshake(**stream, interrupt, deadline);
    if (ready && endpoint.websocket) {
        stream = start_websocket(std::move(*stream), endpoint);
        ready = finish_handshake(**stream, interrupt, deadline);
    }
    if (!ready) return failure(ready.error());
    return stream;
}

}  // namespace quorate::broker::connector::bridge
