// When a stored message came, from whom, and its MQTT 5 properties.

import { h, literal, shortLiteral } from "../lib/dom.js";
import { dateTime, fromBase64, plural } from "../lib/format.js";
import { facts, table } from "../lib/widgets.js";
import { clientLink, connectorOf, muted, userName } from "./client_parts.js";

/** @typedef {{received_at: string, client_id: string, user: string}} Origin */

const CORRELATION_BYTES_MAX = 256;

/** @param {Origin} message */
export function receivedAt({ received_at: at }) {
  return at ? h("time", { datetime: at, title: at }, dateTime(at)) : muted("unknown");
}

/** @param {Origin} message */
export function sender({ received_at: at, client_id: id }) {
  if (!id) return muted(at ? "none" : "unknown");
  // Such as $admin, which has no page.
  return id.startsWith("$") && !connectorOf(id) ? shortLiteral(id) : clientLink(id);
}

/** @param {Origin} message */
export function senderUser({ received_at: at, client_id: id, user }) {
  return at || id ? userName(user) : muted("unknown");
}

/** @param {Origin} message */
export function originFacts(message) {
  return h("div", {}, facts([["Received", receivedAt(message)], ["Sender", sender(message)],
    ["User", senderUser(message)]]));
}

/** As text if it is printable ASCII, else in hexadecimal. @param {string} base64 */
function correlationData(base64) {
  const all = fromBase64(base64);
  const data = all.subarray(0, CORRELATION_BYTES_MAX);
  const text = data.every((byte) => byte >= 0x20 && byte < 0x7f) ? String.fromCharCode(...data)
    : `0x${Array.from(data, (byte) => byte.toString(16).padStart(2, "0")).join("")}`;
  return h("span", { class: "mono" }, text, all.length > data.length && "…");
}

/** @param {v1.MessageProperties | undefined} properties */
export function propertiesView(properties) {
  if (!properties) return null;
  const { content_type: type, response_topic: response, correlation_data: correlation,
    payload_is_utf8: utf8, user_properties: pairs, user_properties_omitted: omitted } = properties;
  const any = Boolean(type || response || correlation || utf8);
  if (!any && pairs.length === 0) return null;
  return h("div", { class: "stack properties" },
    any && facts([
      type !== "" && ["Content type", literal(type)],
      utf8 && ["Payload format", "UTF-8"],
      response !== "" && ["Response topic", literal(response)],
      correlation !== "" && ["Correlation data", correlationData(correlation)]]),
    pairs.length > 0 && table({
      columns: [{ title: "User property", cell: ({ pair }) => literal(pair.name) },
        { title: "Value", cell: ({ pair }) => literal(pair.value) }],
      rows: pairs.map((pair, at) => ({ pair, at })), key: ({ at }) => String(at), empty: "" }),
    Number(omitted) > 0 && h("small", {}, `Not shown: ${plural(omitted, "more pair")}.`));
}
