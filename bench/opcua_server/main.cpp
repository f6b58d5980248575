// An OPC UA server on loopback for opcua.py. Its variables ns=1;i=1 and up have another value at
// each sample; ns=1;i=1000000 never changes.
//
//   opcua_load_server PORT VARIABLES CERTIFICATE KEY APPLICATION_URI
#include <cstdio>
#include <string>

#include <open62541/plugin/log_stdout.h>
#include <open62541/plugin/pki_default.h>
#include <open62541/server.h>
#include <open62541/server_config_default.h>

#include "proto/base/number.h"
#include "proto/base/text_file.h"

namespace {

constexpr uint32_t kConstant = 1'000'000;

UA_StatusCode read_clock(UA_Server* /*server*/, const UA_NodeId* /*session*/, void* /*of_session*/,
                         const UA_NodeId* node, void* /*of_node*/, UA_Boolean /*with_time*/,
                         const UA_NumericRange* /*range*/, UA_DataValue* value) noexcept {
    const UA_Double seconds = node->identifier.numeric == kConstant
                                  ? 0
                                  : static_cast<double>(UA_DateTime_nowMonotonic()) / 1e7;
    value->hasValue = true;
    return UA_Variant_setScalarCopy(&value->value, &seconds, &UA_TYPES[UA_TYPES_DOUBLE]);
}

UA_StatusCode add_variable(UA_Server* server, uint32_t number) {
    std::string name = std::to_string(number);
    return UA_Server_addDataSourceVariableNode(
        server, UA_NODEID_NUMERIC(1, number), UA_NODEID_NUMERIC(0, UA_NS0ID_OBJECTSFOLDER),
        UA_NODEID_NUMERIC(0, UA_NS0ID_ORGANIZES), UA_QUALIFIEDNAME(1, name.data()),
        UA_NODEID_NUMERIC(0, UA_NS0ID_BASEDATAVARIABLETYPE), UA_VariableAttributes_default,
        {read_clock, nullptr}, nullptr, nullptr);
}

UA_ByteString bytes_of(std::string& text) {
    return {text.size(), reinterpret_cast<UA_Byte*>(text.data())};
}

int fail(const char* cause) {
    std::fputs(cause, stderr);
    std::fputs("\n", stderr);
    return 2;
}

}  // namespace

int main(int count, char** words) {
    uint16_t port = 0;
    uint32_t variables = 0;
    if (count != 6 || !quorate::read_number(words[1], port) ||
        !quorate::read_number(words[2], variables))
        return fail("usage: opcua_load_server PORT VARIABLES CERTIFICATE KEY APPLICATION_URI");
    auto certificate = quorate::read_file_bytes(words[3], 1U << 20U);
    auto key = quorate::read_file_bytes(words[4], 1U << 20U);
    if (!certificate || !key) return fail("cannot read the certificate or the key");
    const UA_ByteString certificate_bytes = bytes_of(*certificate);
    const UA_ByteString key_bytes = bytes_of(*key);
    UA_ServerConfig config{};
    config.logging = UA_Log_Stdout_new(UA_LOGLEVEL_ERROR);
    UA_StatusCode status = UA_ServerConfig_setDefaultWithSecurityPolicies(
        &config, port, &certificate_bytes, &key_bytes, nullptr, 0, nullptr, 0, nullptr, 0);
    if (status != UA_STATUSCODE_GOOD) return fail(UA_StatusCode_name(status));
    UA_CertificateVerification_AcceptAll(&config.secureChannelPKI);
    UA_CertificateVerification_AcceptAll(&config.sessionPKI);
    UA_String_clear(&config.serverUrls[0]);
    config.serverUrls[0] =
        UA_STRING_ALLOC(std::string("opc.tcp://127.0.0.1:").append(words[1]).c_str());
    UA_String_clear(&config.applicationDescription.applicationUri);
    config.applicationDescription.applicationUri = UA_STRING_ALLOC(words[5]);
    UA_Server* server = UA_Server_newWithConfig(&config);
    if (server == nullptr) return fail("cannot create the server");
    status = add_variable(server, kConstant);
    for (uint32_t number = 1; number <= variables && status == UA_STATUSCODE_GOOD; ++number)
        status = add_variable(server, number);
    if (status == UA_STATUSCODE_GOOD) status = UA_Server_runUntilInterrupt(server);
    UA_Server_delete(server);
    return status == UA_STATUSCODE_GOOD ? 0 : fail(UA_StatusCode_name(status));
}
