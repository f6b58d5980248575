"""An asyncua server with faults. lib/opcua.py runs it under asyncua's own Python.

Each line of the input is JSON that names a method of Plant and its arguments, and gets one line as
its answer. asyncua needs seconds to load, so a restart keeps the process.
"""

import asyncio
import base64
import collections
import datetime
import ipaddress
import json
import logging
import runpy
import sys
import traceback
from pathlib import Path
from typing import Any

from asyncua import Server, ua
from asyncua.common.utils import ServiceError
from asyncua.crypto.permission_rules import User, UserRole
from asyncua.server.binary_server_asyncio import BinaryServer
from asyncua.server.uaprocessor import UaProcessor
from asyncua.ua.ua_binary import struct_from_binary, struct_to_binary
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa

# This Python is isolated, so it cannot import from lib.
let_pass = runpy.run_path(str(Path(__file__).with_name("wait.py")))["let_pass"]

NAMESPACE = "urn:press"
POLICY = "http://opcfoundation.org/UA/SecurityPolicy#"
# A String with one of these values is replaced on the wire.
GARBLED, HUGE = b"\x0c\x07\0\0\0GARBLED", b"\x0c\x04\0\0\0HUGE"
HUGE_BYTES = 17 << 20
PARAMETERS = {"Read": ua.ReadParameters, "Write": ua.WriteParameters,
              "Browse": ua.BrowseParameters, "BrowseNext": ua.BrowseNextParameters,
              "CreateMonitoredItems": ua.CreateMonitoredItemsParameters,
              "CreateSession": ua.CreateSessionParameters,
              "ActivateSession": ua.ActivateSessionParameters}


def now() -> datetime.datetime:
    return datetime.datetime.now(datetime.timezone.utc)


def variant_of(kind: str, value: Any) -> Any:
    if kind == "Range":
        return ua.Variant(ua.Range(*value))
    if kind == "EUInformation":
        return ua.Variant(ua.EUInformation(DisplayName=ua.LocalizedText(value)))
    makers: dict[str, Any] = {
        "ByteString": base64.b64decode, "DateTime": datetime.datetime.fromisoformat,
        "LocalizedText": ua.LocalizedText, "Double": float, "Float": float}
    make = makers.get(kind, lambda same: same)
    return ua.Variant([*map(make, value)] if isinstance(value, list) else make(value),
                      ua.VariantType[kind])


def plain(value: Any) -> Any:
    if isinstance(value, bytes):
        return base64.b64encode(value).decode()
    if isinstance(value, datetime.datetime):
        return value.isoformat()
    return value.Text if isinstance(value, ua.LocalizedText) else value


class Plant:
    def __init__(self, server: Any) -> None:
        self.server, self.inner = server, server.iserver
        self.inner.user_manager = self
        self.listener: Any = None
        self.index = 0
        self.kinds: dict[str, str] = {}
        self.options: dict[str, Any] = {}
        self.seen: dict[str, Any] = {}
        self.keys: dict[str, Any] = {}

    async def start(self, port: int, variables: dict[str, Any], options: dict[str, Any]) -> None:
        self.options = options
        self.seen = {"writes": [], "requests": collections.Counter(), "logins": [], "uris": []}
        await self.fill(variables, options.get("shift", 0))
        for name in ("MaxNodesPerRead", "MaxMonitoredItemsPerCall", "MaxNodesPerBrowse"):
            await self.write_standard(f"Server_ServerCapabilities_OperationLimits_{name}", "UInt32",
                                      options.get("declared_limit", 0))
        await self.write_standard("Server_ServerStatus_State", "Int32", 0)
        server, inner = self.server, self.inner
        inner.certificate = inner.private_key = None
        if stem := options.get("certificate"):
            await server.load_certificate(f"{stem}.crt", "pem")
            await server.load_private_key(f"{stem}.key", None, "pem")
        server.set_endpoint(f"opc.tcp://{options.get('advertised', '127.0.0.1')}:{port}")
        server.set_match_discovery_endpoint_url(False)
        server.set_match_discovery_client_ip(False)
        server.set_security_policy([ua.SecurityPolicyType[name]
                                    for name in options.get("policies", ["NoSecurity"])])
        inner.endpoints.clear()
        server._policies.clear()
        await server._setup_server_nodes()
        inner._known_servers.clear()
        for endpoint in inner.endpoints:
            inner.register_server(ua.RegisteredServer(
                ServerUri=endpoint.Server.ApplicationUri, ServerNames=[ua.LocalizedText("press")],
                DiscoveryUrls=[endpoint.EndpointUrl]))
            if "chain" in options:
                endpoint.ServerCertificate += Path(options["chain"]).read_bytes()
            for token in endpoint.UserIdentityTokens if "token_policy" in options else ():
                token.SecurityPolicyUri = POLICY + options["token_policy"]
        self.listener = BinaryServer(inner, "127.0.0.1", port, server.limits)
        self.listener.set_policies(server._policies)
        await self.listener.start()

    async def stop(self) -> None:
        if self.listener:
            # asyncua waits for every connection, also for one that comes while it stops.
            stopping = asyncio.ensure_future(self.listener.stop())
            while not stopping.done():
                for client in list(self.listener.clients):
                    client.transport.abort()
                await asyncio.wait([stopping], timeout=0.1)
            await stopping
            self.listener = None
        for session in self.sessions():
            await session.close_session(True)

    async def write_standard(self, name: str, kind: str, value: Any) -> None:
        await self.server.write_attribute_value(ua.NodeId(getattr(ua.ObjectIds, name)),
                                                ua.DataValue(variant_of(kind, value)))

    async def fill(self, variables: dict[str, Any], shift: int) -> None:
        """With a shift, another namespace has the usual index, and nodes of the same names."""
        space = self.inner.aspace
        for node in [node for node in space.keys() if node.NamespaceIndex > 1]:
            self.forget(node)
        objects = space[ua.NodeId(ua.ObjectIds.ObjectsFolder)]
        objects.references[:] = [each for each in objects.references
                                 if each.NodeId.NamespaceIndex <= 1]
        await self.write_standard("Server_NamespaceArray", "String", [
            "http://opcfoundation.org/UA/", "urn:server",
            *(f"urn:other{number}" for number in range(shift)), NAMESPACE])
        for self.index in sorted({2, 2 + shift}):
            for name, (kind, value, *more) in variables.items():
                await self.add(name, kind, value, *more)

    def node(self, name: str) -> Any:
        return self.server.get_node(ua.NodeId(name, self.index))

    async def add(self, name: str, kind: str, value: Any,
                  more: dict[str, Any] | None = None) -> None:
        """Dots in `name` make folders. `more` may have read_only, unit, data_type and rank."""
        more, parent, path = more or {}, self.server.nodes.objects, name.split(".")
        for depth in range(1, len(path)):
            folder = self.node(".".join(path[:depth]))
            if folder.nodeid not in self.inner.aspace:
                await parent.add_folder(folder.nodeid, path[depth - 1])
            parent = folder
        data_type = more.get("data_type")
        made = await parent.add_variable(
            self.node(name).nodeid, ua.QualifiedName(path[-1]), variant_of(kind, value),
            datatype=data_type and ua.NodeId(getattr(ua.ObjectIds, data_type)))
        await made.set_writable(not more.get("read_only"))
        if "rank" in more:
            await made.write_value_rank(more["rank"])
        if "unit" in more:
            await made.add_property(self.node(f"{name}.unit").nodeid,
                                    ua.QualifiedName("EngineeringUnits", 0),
                                    variant_of("EUInformation", more["unit"]))
        self.kinds[name] = kind

    async def remove(self, name: str) -> None:
        """Its monitored items stay, and report nothing."""
        gone = self.node(name).nodeid
        parent = await self.node(name).get_parent()
        references = self.inner.aspace[parent.nodeid].references
        references[:] = [each for each in references if each.NodeId != gone]
        self.forget(gone)

    def forget(self, node: Any) -> None:
        space = self.inner.aspace
        for attribute in space._nodes.pop(node).attributes.values():
            for handle in attribute.datachange_callbacks:
                del space._handle_to_attribute_map[handle]

    async def replace(self, name: str, value: Any) -> None:
        await self.remove(name)
        await self.add(name, self.kinds[name], value)

    async def link(self, source: str, target: str) -> None:
        await self.node(source).add_reference(self.node(target), ua.ObjectIds.HasComponent)

    async def set(self, name: str, values: list[Any], status: int, time: str | None) -> None:
        for value in values:
            await self.server.write_attribute_value(self.node(name).nodeid, ua.DataValue(
                variant_of(self.kinds[name], value), ua.StatusCode(status),
                SourceTimestamp=datetime.datetime.fromisoformat(time) if time else now()))

    async def configure(self, options: dict[str, Any]) -> None:
        self.options.update(options)

    async def break_subscriptions(self, how: str) -> None:
        for each in list(self.inner.subscription_service.subscriptions.values()):
            if how == "skip":
                each._notification_seq += 1
            elif how == "status":
                await each.enqueue_statuschange(ua.StatusCode(ua.StatusCodes.BadTimeout))
            else:
                await each.stop()

    def sessions(self) -> list[Any]:
        return list(self.inner._external_sessions.values())

    def item_count(self) -> int:
        return sum(len(each.monitored_item_srv._monitored_items)
                   for each in self.inner.subscription_service.subscriptions.values())

    async def state(self) -> Any:
        return {**self.seen, "sessions": len(self.sessions()), "items": self.item_count(),
                "connections": len(self.listener.clients) if self.listener else 0}

    def get_user(self, _server: Any, username: Any = None, password: Any = None, **_: Any) -> Any:
        users = self.options.get("users")
        known = not users or (username in users and users[username] == password)
        return User(role=UserRole.User) if known else None

    async def make_certificate(self, stem: str, uri: str, issuer: str | None, days: int,
                               host: str, kind: str) -> None:
        """STEM.crt, STEM.der and STEM.key. `kind` is rsa, ec or ca."""
        key = (rsa.generate_private_key(65537, 2048) if kind == "rsa"
               else ec.generate_private_key(ec.SECP256R1()))
        name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, Path(stem).name)])
        self.keys[stem] = key, name
        signer, issuer_name = self.keys[issuer or stem]
        names: list[Any] = [x509.IPAddress(ipaddress.ip_address(host))]
        names += [x509.UniformResourceIdentifier(uri)] if uri else []
        made = (x509.CertificateBuilder(issuer_name, name, key.public_key(),
                                        x509.random_serial_number(),
                                        now() - datetime.timedelta(days=9),
                                        now() + datetime.timedelta(days=days))
                .add_extension(x509.BasicConstraints(kind == "ca", None), True)
                .add_extension(x509.SubjectAlternativeName(names), False)
                .sign(signer, hashes.SHA256()))
        Path(f"{stem}.crt").write_bytes(made.public_bytes(serialization.Encoding.PEM))
        Path(f"{stem}.der").write_bytes(made.public_bytes(serialization.Encoding.DER))
        Path(f"{stem}.key").write_bytes(key.private_bytes(
            serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8,
            serialization.NoEncryption()))

    async def make_crl(self, path: str, issuer: str, revoked: list[str], days: int) -> None:
        """In DER if `path` ends in .der."""
        key, name = self.keys[issuer]
        builder = x509.CertificateRevocationListBuilder(
            name, now() - datetime.timedelta(days=9), now() + datetime.timedelta(days=days))
        for stem in revoked:
            serial = x509.load_der_x509_certificate(Path(f"{stem}.der").read_bytes()).serial_number
            builder = builder.add_revoked_certificate(
                x509.RevokedCertificateBuilder(serial, now() - datetime.timedelta(days=1)).build())
        form = serialization.Encoding.DER if path.endswith(".der") else serialization.Encoding.PEM
        Path(path).write_bytes(builder.sign(key, hashes.SHA256()).public_bytes(form))


class Faults:
    """Stands between asyncua's secure channel and its services."""

    def __init__(self, plant: Plant) -> None:
        self.plant = plant
        self.process, self.open = UaProcessor._process_message, UaProcessor.open_secure_channel
        UaProcessor._process_message = lambda *given: self.on_request(*given)
        UaProcessor.open_secure_channel = lambda *given: self.on_open(*given)
        UaProcessor.send_response = lambda *given: self.send(*given)

    def on_open(self, processor: Any, *given: Any) -> None:
        self.plant.seen["requests"]["Renew" if processor._connection.is_open() else "Open"] += 1
        self.open(processor, *given)

    def send(self, processor: Any, handle: int, sequence: Any, response: Any,
             kind: Any = ua.MessageType.SecureMessage) -> None:
        options = self.plant.options
        if isinstance(response, ua.WriteResponse):
            if options.get("mute_writes"):
                return
            if status := options.get("write_status"):
                response.Results = [ua.StatusCode(getattr(ua.StatusCodes, status))]
        if isinstance(response, ua.OpenSecureChannelResponse) and "channel_ms" in options:
            response.Parameters.SecurityToken.RevisedLifetime = options["channel_ms"]
        if isinstance(response, ua.CreateSessionResponse):
            if "chain" in options:
                response.Parameters.ServerCertificate += Path(options["chain"]).read_bytes()
            if options.get("bad_signature"):
                response.Parameters.ServerSignature.Signature = bytes(256)
        if isinstance(response, ua.BrowseResponse) and options.get("endless_browse"):
            for result in response.Results:
                result.ContinuationPoint = b"more"
        response.ResponseHeader.RequestHandle = handle
        data = struct_to_binary(response).replace(GARBLED, b"\x3f" + GARBLED[1:])
        if type(response).__name__ == options.get("malformed", "") + "Response":
            data = b"\x3f" + data[1:]
        if HUGE in data:
            head = b"\x0c" + HUGE_BYTES.to_bytes(4, "little")
            data = data.replace(HUGE, head + bytes(HUGE_BYTES))
        processor._transport.write(processor._connection.message_to_binary(
            data, message_type=kind, request_id=sequence.RequestId))

    def refusal(self, service: str, given: Any) -> str:
        plant, options = self.plant, self.plant.options
        for field in ("NodesToRead", "ItemsToCreate", "NodesToBrowse"):
            if len(getattr(given, field, ())) > options.get("limit", 1 << 30):
                return "BadTooManyOperations"
        if service == "CreateSession":
            plant.seen["uris"].append(given.ClientDescription.ApplicationUri)
            if len(plant.sessions()) >= options.get("sessions", 1000):
                return "BadTooManySessions"
            trusted = options.get("trusts")
            if trusted and given.ClientCertificate != x509.load_pem_x509_certificate(
                    Path(trusted).read_bytes()).public_bytes(serialization.Encoding.DER):
                return "BadCertificateUntrusted"
        return ""

    async def on_request(self, processor: Any, type_id: Any, header: Any, sequence: Any,
                         body: Any) -> Any:
        plant, options = self.plant, self.plant.options
        service = ua.ObjectIdNames[type_id.Identifier].split("Request_")[0]
        plant.seen["requests"][service] += 1
        given: Any = service in PARAMETERS and struct_from_binary(PARAMETERS[service], body.copy())
        if refusal := self.refusal(service, given):
            raise ServiceError(getattr(ua.StatusCodes, refusal))
        if service == "ActivateSession" and hasattr(given.UserIdentityToken, "Password"):
            algorithm = given.UserIdentityToken.EncryptionAlgorithm or "plain"
            plant.seen["logins"].append(algorithm.rpartition("#")[2])
        for each in getattr(given, "NodesToWrite", ()):
            name = each.NodeId.Identifier
            plant.seen["writes"].append([
                name if each.NodeId.NamespaceIndex == plant.index else f"other:{name}",
                plain(each.Value.Value.Value)])
        read = {each.NodeId.Identifier for each in getattr(given, "NodesToRead", ())
                if each.AttributeId == ua.AttributeIds.Value}
        if service == "ActivateSession" and "login_seconds" in options:
            await asyncio.to_thread(let_pass, options["login_seconds"])
        if read & set(options.get("blocking", ())):
            await asyncio.Future()
        if options.get("hangs") or read & set(options.get("silent", ())):
            return True
        if service == "BrowseNext":
            response = ua.BrowseNextResponse()
            response.Parameters.Results = [ua.BrowseResult(
                ContinuationPoint=None if given.ReleaseContinuationPoints else b"more")]
        elif service == "CreateMonitoredItems" and "items" in options:
            response = await self.create_few_items(processor, given)
        else:
            return await self.process(processor, type_id, header, sequence, body)
        processor.send_response(header.RequestHandle, sequence, response)
        return True

    async def create_few_items(self, processor: Any, given: Any) -> Any:
        room = max(self.plant.options["items"] - self.plant.item_count(), 0)
        refused = len(given.ItemsToCreate[room:])
        given.ItemsToCreate = given.ItemsToCreate[:room]
        response = ua.CreateMonitoredItemsResponse()
        response.Results = await processor.session.create_monitored_items(given)
        response.Results += refused * [ua.MonitoredItemCreateResult(
            ua.StatusCode(ua.StatusCodes.BadTooManyMonitoredItems))]
        return response


async def main() -> None:
    logging.disable(logging.CRITICAL)
    server = Server()
    await server.init()
    plant = Plant(server)
    Faults(plant)
    while line := await asyncio.to_thread(sys.stdin.readline):
        method, *arguments = json.loads(line)
        try:
            answer = {"result": await getattr(plant, method)(*arguments)}
        except Exception:
            answer = {"error": traceback.format_exc()}
        print(json.dumps(answer), flush=True)


if __name__ == "__main__":
    asyncio.run(main())
