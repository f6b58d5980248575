// A client's queue: its limits, its first messages, and what flow control has done.

import { call, hasRole, messageOf } from "../lib/api.js";
import { commandLine, quoratectl } from "../lib/command.js";
import { block, h, literal, update } from "../lib/dom.js";
import { bytes, count, dateTime, duration, fromBase64, plural } from "../lib/format.js";
import { href } from "../lib/page.js";
import { card, notice, region, table } from "../lib/widgets.js";
import { originFacts, propertiesView, receivedAt, sender, senderUser } from "./message_facts.js";

/** One of the two is empty. @typedef {{client_id: string, group: string}} Queue */

const TEXT_BYTES_MAX = 16_384;
const HEX_BYTES_MAX = 1024;
const POLICIES = new Map([
  ["pace", "Above half the limit, publishers are slowed down. At 1.25 times the limit, the " +
    "client is disconnected. While it is offline, a full queue drops its oldest message."],
  ["drop_oldest", "When the queue is full, its oldest message is dropped."],
  ["drop_newest", "When the queue is full, new messages are dropped."],
  ["reject", "When the queue is full, new messages are refused and their publishers get an error."],
]);
const STATES = new Map([["waiting", "Waiting"], ["expired", "Expired"], ["sent", "Possibly sent"],
  ["received", "Received"], ["retrying", "Retrying"]]);

/** @param {string} alert */
function advice(alert) {
  return h("a", { href: href("runbook", { alert }) }, "What to do");
}

/** What flow control does to this client, or because of it. @param {v1.Client} client */
export function flowNotices(client) {
  const { evicted, dropped, pace_delay_ms: delay, held_acks: held, held_ms: heldMs } = client;
  return [
    evicted && notice("warning",
      "Evicted: the client was disconnected because its queue was full, and has not returned. ",
      advice("QuorateSubscriberEvicted")),
    Number(dropped) > 0 && notice("warning",
      `Limits have dropped ${plural(dropped, "message")} for this client: its queue or a node's ` +
      "queue budget was full, or it did not read QoS 0 fast enough. ",
      advice("QuorateMessagesDropped")),
    delay > 0 && notice("warning",
      "This client reads more slowly than its messages arrive. To let it catch up, " +
      `acknowledgements to its publishers are delayed by ${count(delay)} ms. `,
      advice("QuoratePublishersPaced")),
    Number(held) > 0 && notice(heldMs ? "warning" : "info",
      `A slow subscriber has delayed ${plural(held, "acknowledgement")} of this client's ` +
      `messages on this connection. ${heldMs ? `The last one is due in ${count(heldMs)} ms.`
        : "None is delayed at the moment."} `, advice("QuoratePublishersPaced")),
  ];
}

/**
 * @param {string} label
 * @param {number | string} used
 * @param {number | string} limit 0: not known
 * @param {(value: number | string) => string} format
 */
function gauge(label, used, limit, format) {
  const max = Number(limit);
  return h("div", { class: "queue-gauge" },
    h("div", {}, h("span", { class: "muted" }, label),
      h("span", {}, format(used), max > 0 && ` of ${format(max)}`)),
    max > 0 && h("progress", { "aria-label": label, max, value: Math.min(Number(used), max),
      class: Number(used) >= max ? "critical" : Number(used) > max / 2 ? "warning" : "info" }));
}

/** As text if it is UTF-8, else in hexadecimal. @param {string} payload @param {number} size */
export function payloadView(payload, size) {
  if (size === 0) return h("p", { class: "muted" }, "The payload is empty.");
  const data = fromBase64(payload.slice(0, 4 * Math.ceil(TEXT_BYTES_MAX / 3)));
  const part = (/** @type {number} */ most) =>
    (size > most ? `The first ${bytes(most)} of ${bytes(size)}` : bytes(size));
  try {
    const text = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true })
      .decode(data.subarray(0, TEXT_BYTES_MAX), { stream: size > TEXT_BYTES_MAX });
    return [block(text), h("small", {}, part(TEXT_BYTES_MAX))];
  } catch {
    const pairs = Array.from(data.subarray(0, HEX_BYTES_MAX),
      (byte) => byte.toString(16).padStart(2, "0"));
    return [block(pairs.join(" ")), h("small", {}, `${part(HEX_BYTES_MAX)}, in hexadecimal`)];
  }
}

/**
 * @param {import("../lib/dom.js").Content} title
 * @param {string} command
 * @param {Promise<import("../lib/dom.js").Content>} content
 */
export async function showMessage(title, command, content) {
  const body = region();
  const dialog = h("dialog", { "aria-labelledby": "payload-title" }, h("div", { class: "stack" },
    h("h2", { id: "payload-title" }, title), body,
    h("div", { class: "field" }, h("span", {}, "Equivalent command"), commandLine(command)),
    h("div", { class: "row end" },
      h("button", { type: "button", autofocus: true, onclick: () => { dialog.close(); } },
        "Close"))));
  dialog.onclose = () => dialog.remove();
  document.body.append(dialog);
  dialog.showModal();
  update(body, await content.catch((error) => notice("critical", messageOf(error))));
}

/** The node audits each look at a payload. @param {Queue} queue @param {v1.QueueEntry} entry */
function showPayload(queue, { number, topic, part }) {
  const { client_id: id, group } = queue;
  return showMessage([`Message ${number} on `, literal(topic)],
    quoratectl("queue peek", [group || id], { shared: group !== "", part, number }),
    call("Shards/QueuePeek", { ...queue, part, number })
      .then(({ message, payload, properties }) => [message && originFacts(message),
        propertiesView(properties), payloadView(payload, Number(message?.bytes))]));
}

/** @param {Queue} queue @param {v1.QueueEntry[]} entries @param {string} empty */
export function messageTable(queue, entries, empty) {
  /** @type {import("../lib/widgets.js").Column<v1.QueueEntry>[]} */
  const columns = [
    { title: "Number", optional: true, cell: (entry) => entry.number },
    { title: "Topic", cell: (entry) => literal(entry.topic) },
    { title: "Received", cell: receivedAt },
    { title: "Sender", optional: true, cell: sender },
    { title: "User", optional: true, cell: senderUser },
    { title: "State", optional: true, cell: ({ state, seconds_left: left, due_at: due }) =>
      `${STATES.get(state) ?? state}${due ? ` at ${dateTime(due)}` : ""}` +
      `${left ? `, expires in ${duration(left)}` : ""}` },
    { title: "QoS", numeric: true, optional: true, cell: (entry) => entry.qos },
    { title: "Size", numeric: true, cell: (entry) => bytes(entry.bytes) },
  ];
  if (entries.some((entry) => entry.failure)) {
    columns.push({ title: "Last failure", cell: ({ failure }) => literal(failure) },
      { title: "Failed", optional: true, cell: ({ failed_at: at }) => at && dateTime(at) },
      { title: "Worker", optional: true, cell: ({ worker }) => literal(worker) });
  }
  if (queue.group) columns.unshift({ title: "Part", optional: true, cell: ({ part }) => part });
  if (hasRole("inspect")) {
    columns.push({ title: "Payload", numeric: true, cell: (entry) => h("button",
      { type: "button", class: "small", onclick: () => showPayload(queue, entry) }, "Show") });
  }
  return [table({ columns, rows: entries, key: (entry) => `${entry.part}${entry.number}`, empty }),
    entries.length > 0 && !hasRole("inspect") &&
      h("small", {}, "Reading payloads needs the role admin or inspect.")];
}

/** @param {v1.Client} client @param {v1.QueueEntry[]} entries */
function firstMessages({ client_id: id, queued }, entries) {
  return [messageTable({ client_id: id, group: "" }, entries, "No messages are queued."),
    entries.length > 0 && h("small", {},
      Number(queued) > entries.length &&
        `The oldest ${entries.length} of ${count(queued)} messages. `,
      h("a", { href: href("queue", { id }) }, "Browse the queue"))];
}

/**
 * @param {v1.Client} client
 * @param {v1.QueueEntry[] | Error} entries the first messages, or why they are not known
 * @param {import("../lib/dom.js").Content} actions
 */
export function queueCard(client, entries, actions) {
  const policy = client.queue_policy;
  const messages = entries instanceof Error
    ? notice("warning", `The queued messages are not known: ${entries.message}`)
    : firstMessages(client, entries);
  return card({ title: "Queue", actions },
    h("div", { class: "queue-gauges" },
      gauge("Messages", client.queued, client.queue_messages_max, count),
      gauge("Size", client.queued_bytes, client.queue_bytes_max, bytes)),
    h("p", { class: "muted" }, policy
      ? ["Policy ", h("code", {}, policy), `. ${POLICIES.get(policy) ?? ""}`]
      : "The limits and the policy of this queue are not known."),
    messages,
    !client.durable && h("p", { class: "muted" }, "This is a clean session, so its queue is " +
      "in memory and cannot be purged. Messages in flight are not kept."));
}
