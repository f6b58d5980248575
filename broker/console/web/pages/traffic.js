// The traffic of one client, and the cluster's busiest publishers and topics.

import { nodeName } from "../lib/cluster.js";
import { h, literal, shortLiteral } from "../lib/dom.js";
import { bytes, count, dateTime, decimal, duration } from "../lib/format.js";
import { href } from "../lib/page.js";
import { card, facts, table } from "../lib/widgets.js";
import { clientLink, muted, userName } from "./client_parts.js";

/** @param {number | undefined} value undefined: the client is offline, or its node does not say */
export function messageRate(value) {
  return value !== undefined && (value ? decimal(value) : muted("0"));
}

/** @param {number} value */
export function byteRate(value) {
  return h("span", { class: "nowrap" }, `${bytes(value)}/s`);
}

/**
 * For the facts of a connection.
 * @param {v1.Client} client @returns {([string, import("../lib/dom.js").Content] | false)[]}
 */
export function connectionFacts({ traffic, keep_alive_seconds: keepAlive, will_topic: will, tls }) {
  if (!traffic) return [];
  return [
    will !== "" && ["Will topic", literal(will)],
    ["Keep-alive", keepAlive ? duration(keepAlive) : "None"],
    ["Last active", h("span", { title: dateTime(traffic.last_active_at) },
      traffic.idle_seconds ? `${duration(traffic.idle_seconds)} ago` : "Now")],
    !tls && ["TLS", "No"],
  ];
}

/** @param {v1.Client} client */
export function tlsCard({ tls }) {
  return tls && h("div", { class: "client-tls", "data-key": "tls" }, card({ title: "TLS" }, facts([
    ["Version", tls.version],
    ["Cipher", literal(tls.cipher)],
    tls.psk_identity !== "" && ["PSK identity", literal(tls.psk_identity)],
    ["Client certificate", tls.sha256
      ? [literal(tls.subject), !tls.verified && muted(" (not verified)")] : "None"],
    tls.sha256 !== "" && ["SHA-256", h("code", {}, tls.sha256)],
  ])));
}

/** @param {v1.Client} client */
export function trafficCard({ traffic }) {
  if (!traffic) return null;
  const rows = [
    { name: "In, from the client", rate: traffic.rate_in, byteRate: traffic.byte_rate_in,
      messages: traffic.messages_in, bytes: traffic.bytes_in },
    { name: "Out, to the client", rate: traffic.rate_out, byteRate: traffic.byte_rate_out,
      messages: traffic.messages_out, bytes: traffic.bytes_out }];
  return h("div", { class: "client-traffic", "data-key": "traffic" }, card({ title: "Traffic" },
    table({ rows, key: (row) => row.name, empty: "",
      columns: [
        { title: "Direction", cell: (row) => row.name },
        { title: "Messages/s", numeric: true, cell: (row) => messageRate(row.rate) },
        { title: "Bytes/s", numeric: true, optional: true, cell: (row) => byteRate(row.byteRate) },
        { title: "Messages", numeric: true, cell: (row) => count(row.messages) },
        { title: "Bytes", numeric: true, cell: (row) => bytes(row.bytes) },
      ] }),
    h("small", {}, "Rates cover the last 5 to 10 seconds, and totals this connection.")));
}

/** The server has shortened it, so a link would lead nowhere. @param {string} name */
function isCut(name) {
  return name.endsWith("...") && new TextEncoder().encode(name).length >= 256;
}

/** @param {v1.OverviewReply} overview */
function topPublishers({ top_publishers: rows }) {
  const all = h("a", { href: href("clients", { sort: "rate", order: "descending" }) },
    "All clients by rate");
  return h("div", { class: "top-publishers" }, card({ title: "Top publishers", actions: all },
    table({ rows, key: (each) => JSON.stringify([each.node, each.address, each.client_id]),
      empty: "No connected client has published in the last seconds.",
      columns: [
        { title: "Client ID", cell: ({ client_id: id, sessionless }) =>
          (sessionless || isCut(id) ? [shortLiteral(id), sessionless && muted(" (no session)")]
            : clientLink(id)) },
        { title: "User", optional: true, cell: (each) => userName(each.user) },
        { title: "Node", optional: true, cell: (each) => nodeName(each.node) },
        { title: "Messages/s", numeric: true, cell: (each) => decimal(each.rate) },
        { title: "Bytes/s", numeric: true, cell: (each) => byteRate(each.byte_rate) },
      ] })));
}

/** @param {v1.OverviewReply} overview */
function topTopics({ top_topics: rows, top_publishers: publishers }) {
  return h("div", { class: "top-topics" },
    card({ title: "Top topics", actions: muted("Estimated from a sample") },
      table({ rows, key: (each) => each.topic,
        empty: publishers.length ? "No topic stands out: the messages are spread over many."
          : "Nothing was published in the last seconds.",
        columns: [
          { title: "Topic", cell: ({ topic }) => h("a",
            { class: "client-id", href: !isCut(topic) && href("topics", { topic }) },
            shortLiteral(topic)) },
          { title: "Messages/s", numeric: true, cell: ({ rate, rate_error: error }) =>
            h("span", { class: "nowrap", title: error > 0 && `± ${decimal(error)}` },
              error > 0 && "≈ ", decimal(rate)) },
          { title: "Payload/s", numeric: true, cell: (each) => byteRate(each.byte_rate) },
        ] })));
}

/** @param {v1.OverviewReply} overview */
export function topLists(overview) {
  const lacking = overview.top_missing.map(nodeName).join(", ");
  return [h("div", { class: "columns top", "data-key": "top" },
    topPublishers(overview), topTopics(overview)),
  lacking && h("small", { "data-key": "lacking" }, `These lists lack traffic of ${lacking}.`)];
}
