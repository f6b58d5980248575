// An OPC UA server on loopback, with a counter and constants. The argument is JSON: see
// test_connector_opcua_library.py. Each line of its input is answered with its statistics.
import net from "node:net";
import readline from "node:readline";
import * as opcua from "node-opcua";

const options = JSON.parse(process.argv[2]);
const statistics = { sessions: 0, channels: 0, refusals: 0, largestRead: 0 };
const manager = (name) => new opcua.OPCUACertificateManager(
  { rootFolder: `${options.folder}/${name}`, automaticallyAcceptUnknownCertificate: true });
const server = new opcua.OPCUAServer({
  host: "127.0.0.1", hostname: "127.0.0.1", port: options.innerPort,
  serverCertificateManager: manager("pki"), userCertificateManager: manager("users"),
  defaultSecureTokenLifetime: options.tokenMs,
});
// This shortcut would answer reads before they reach the limit below.
server.leanRequestHandler = () => undefined;
await server.initialize();
server.on("create_session", () => { statistics.sessions += 1; });

const space = server.engine.addressSpace;
const namespace = space.registerNamespace("urn:press");
function variable(parent, name, id, value) {
  const node = namespace.addVariable({ componentOf: parent, browseName: name, nodeId: `s=${id}`,
    dataType: "Int32", minimumSamplingInterval: 0 });
  node.setValueFromSource({ dataType: "Int32", value }, opcua.StatusCodes.Good,
    new Date("2020-01-01"));
  return node;
}
const folder = (browseName) =>
  namespace.addObject({ organizedBy: space.rootFolder.objects, browseName });
const line = folder("锅炉");
variable(line, "温度", "constant", 7);
const counter = variable(line, "counter", "counter", 0);
let count = 0;
setInterval(() => counter.setValueFromSource({ dataType: "Int32", value: ++count }), 100);
for (let motor = 0; motor < (options.motors ?? 0); motor++) {
  const parent = folder(`Motor${motor}`);
  for (let n = 0; n < 50; n++)
    variable(parent, `Value${n}`, `"${"Block".repeat(14)}"."Motor${motor}"."Value${n}"`, n);
}

// Like a controller, it takes only 1,000 items over all open reads.
const read = server._on_ReadRequest.bind(server);
let open = 0;
server._on_ReadRequest = (message, channel) => {
  const items = message.request.nodesToRead.length;
  if (open + items > 1000) {
    statistics.refusals += 1;
    channel.send_response("MSG", new opcua.ServiceFault(
      { responseHeader: { serviceResult: opcua.StatusCodes.BadTooManyOperations } }), message);
    return;
  }
  statistics.largestRead = Math.max(statistics.largestRead, items);
  open += items;
  setTimeout(() => {
    open -= items;
    if (channel.isOpened) read(message, channel);
  }, items > 100 ? 20 : 0);
};
await server.start();

// The front announces a size of messages, and ends a connection that exceeds it.
const MESSAGE_BYTES = 65535;
net.createServer({ noDelay: true }, (near) => {
  statistics.channels += 1;
  const far = net.connect({ port: options.innerPort, host: "127.0.0.1", noDelay: true });
  const end = () => [near, far].forEach((each) => each.destroy());
  for (const each of [near, far]) each.on("error", end).on("close", end);
  far.once("data", (acknowledge) => acknowledge.writeUInt32LE(MESSAGE_BYTES, 20));
  far.pipe(near);
  let input = Buffer.alloc(0);
  let bytes = 0;
  near.on("data", (more) => {
    input = Buffer.concat([input, more]);
    while (input.length >= 8 && input.length >= input.readUInt32LE(4)) {
      const chunk = input.subarray(0, input.readUInt32LE(4));
      input = input.subarray(chunk.length);
      bytes += chunk.length;
      if (bytes > MESSAGE_BYTES) {
        statistics.refusals += 1;
        end();
        return;
      }
      if (chunk.toString("latin1", 3, 4) === "F") bytes = 0;
      far.write(chunk);
    }
  });
}).listen(options.port, "127.0.0.1", () => {
  readline.createInterface({ input: process.stdin })
    .on("line", () => console.log(JSON.stringify(
      { ...statistics, count, certificate: server.certificateFile })))
    .on("close", () => process.exit());
});
