// Device 1001 on @bacnet-js/client, at the loopback port of its argument. It prints "ready", then
// each datagram that it gets as hex, and each write as JSON.
import { createSocket } from "node:dgram";
import { EventEmitter } from "node:events";
import bacnet from "@bacnet-js/client";

const { ApplicationTag: Tag, ObjectType, PropertyIdentifier: Property } = bacnet;

// The library's own transport enables broadcasts, and listens on every interface by default.
class Loopback extends EventEmitter {
  socket = createSocket("udp4");

  open() {
    this.socket.on("message", (data, from) => {
      console.log(data.toString("hex"));
      this.emit("message", data, `${from.address}:${from.port}`);
    });
    this.socket.bind(Number(process.argv[2]), "127.0.0.1", () => console.log("ready"));
  }

  getMaxPayload() {
    return 1482;
  }

  send(buffer, size, receiver) {
    this.socket.send(buffer, 0, size, Number(receiver.split(":")[1]), "127.0.0.1");
  }
}

const one = (type, value) => [{ type, value }];
const object = (name, type, value, flag) => ({
  [Property.OBJECT_NAME]: one(Tag.CHARACTER_STRING, name),
  [Property.PRESENT_VALUE]: one(type, value),
  [Property.STATUS_FLAGS]: one(Tag.BIT_STRING, { bitsUsed: 4, value: [flag === undefined ? 0 : 1 << flag] }),
});
const objects = new Map([
  [ObjectType.DEVICE, {
    [Property.OBJECT_IDENTIFIER]: one(Tag.OBJECTIDENTIFIER, { type: 8, instance: 1001 }),
    [Property.MAX_APDU_LENGTH_ACCEPTED]: one(Tag.UNSIGNED_INTEGER, 1476),
  }],
  [ObjectType.ANALOG_INPUT, object("Au\u00dfenluft", Tag.REAL, -3.7, bacnet.StatusFlags.IN_ALARM)],
  [ObjectType.ANALOG_VALUE, object("Setpoint", Tag.REAL, 21)],
  [ObjectType.BINARY_VALUE, object("Fan", Tag.ENUMERATED, 0, bacnet.StatusFlags.OVERRIDDEN)],
  [ObjectType.MULTI_STATE_VALUE, object("Mode", Tag.UNSIGNED_INTEGER, 3, bacnet.StatusFlags.FAULT)],
  [ObjectType.INTEGER_VALUE, object("Offset", Tag.SIGNED_INTEGER, -70000)],
  [ObjectType.LARGE_ANALOG_VALUE, object("Energy", Tag.DOUBLE, 123456789.125)],
]);
const listed = [...objects.keys()].map((type) => ({ type, instance: 1001 }));

function read({ type, instance }, { id, index }) {
  const failure = (errorClass, errorCode) =>
    [{ value: { type: "BacnetError", errorClass, errorCode } }];
  if (instance !== 1001 || !objects.has(type)) {
    return failure(bacnet.ErrorClass.OBJECT, bacnet.ErrorCode.UNKNOWN_OBJECT);
  }
  if (id === Property.OBJECT_LIST) {
    return index ? one(Tag.OBJECTIDENTIFIER, listed[index - 1])
      : one(Tag.UNSIGNED_INTEGER, listed.length);
  }
  return objects.get(type)[id] ??
    failure(bacnet.ErrorClass.PROPERTY, bacnet.ErrorCode.UNKNOWN_PROPERTY);
}

const server = new bacnet.default({ transport: new Loopback() });
server.on("readProperty", ({ header, service, invokeId, payload: { objectId, property } }) => {
  const value = read(objectId, property);
  const { errorClass, errorCode } = value[0].value;
  if (errorCode) server.errorResponse(header.sender, service, invokeId, errorClass, errorCode);
  else server.readPropertyResponse(header.sender, invokeId, objectId, property, value);
});
server.on("readPropertyMultiple", ({ header, invokeId, payload }) => {
  server.readPropertyMultipleResponse(header.sender, invokeId, payload.properties.map(
    ({ objectId, properties }) => ({
      objectId,
      values: properties.map((property) => ({ property, value: read(objectId, property) })),
    })));
});
server.on("writeProperty", ({ header, service, invokeId, payload: { objectId, value } }) => {
  const [written] = value.value;
  console.log(JSON.stringify([objectId.type, written.type, written.value, value.priority]));
  if (written.type !== Tag.NULL) objects.get(objectId.type)[value.property.id] = [written];
  server.simpleAckResponse(header.sender, service, invokeId);
});
