// How the state, lag, last error and test of a connector or of one of its partitions are shown.

import { block, h, literal } from "../lib/dom.js";
import { count, dateTime, duration } from "../lib/format.js";
import { badge } from "../lib/widgets.js";
import { muted } from "./client_parts.js";

/** @typedef {v1.Connector | v1.ConnectorPartition} Reported */

/** @type {Map<string, import("../lib/widgets.js").Tone>} */
const TONES = new Map([["running", "ok"], ["starting", "info"], ["connecting", "info"],
  ["held", "critical"], ["quarantined", "critical"],
  ["paused", "neutral"], ["removing", "neutral"], ["retrying", "critical"],
  ["stopped", "critical"]]);
const KINDS = new Map([["mqtt", "MQTT bridge"], ["postgres", "PostgreSQL"], ["kafka", "Kafka"],
  ["http", "HTTP"], ["modbus", "Modbus TCP"], ["opcua", "OPC UA"], ["bacnet", "BACnet/IP"],
  ["republish", "Rule"], ["history", "History"]]);
// The editor needs these before a definition is stored. A test compares them with kinds.cpp.
export const BROWSED_KINDS = ["opcua", "bacnet"];

/** @param {Reported} reported */
export function connectorState({ state }) {
  return badge(TONES.get(state) ?? "warning", state.charAt(0).toUpperCase() + state.slice(1));
}

/** It has no queue and no far side. @param {Reported} reported */
export function isHistory(reported) {
  return "kind" in reported && reported.kind === "history";
}

/** @param {v1.Connector} connector */
export function kindName({ kind }) {
  return KINDS.get(kind) ?? (kind || muted("unknown"));
}

/**
 * A figure of the queues, some of which may not have reported.
 * @param {Reported} reported @param {string} value @param {(value: string) => string} format
 */
export function queueFigure({ lag_known: known }, value, format) {
  if (known) return format(value);
  return Number(value) > 0 ? `at least ${format(value)}` : muted("unknown");
}

/** @param {Reported} reported */
export function lag(reported) {
  if (isHistory(reported)) return muted("–");
  return queueFigure(reported, reported.lag, count);
}

/** @param {Reported} reported */
export function age(reported) {
  if (isHistory(reported) || (reported.lag_known && Number(reported.lag) === 0)) return muted("–");
  return queueFigure(reported, reported.age_seconds, duration);
}

/** The last error stays when its cause has gone. @param {Reported} reported */
export function isFailing({ state, last_error: error, last_error_at: at }) {
  // An error without a time is about the definition itself.
  return error !== "" && (at === "" || ["retrying", "stopped", "unknown"].includes(state));
}

/** For a table. The far side may have chosen the text. @param {Reported} reported */
export function lastError(reported) {
  const { last_error: error, last_error_at: at } = reported;
  if (!error) return muted("none");
  return h("div", { class: `last-error ${isFailing(reported) ? "critical" : "muted"}` },
    h("div", {}, literal(error)), at && h("small", {}, dateTime(at)));
}

/** Lines for a file, and a button that copies them. @param {string} text @param {string} label */
export function copyableBlock(text, label) {
  /** @param {{currentTarget: HTMLButtonElement}} event */
  const copy = async ({ currentTarget: button }) => {
    await navigator.clipboard.writeText(text);
    button.textContent = "Copied";
    button.onblur = () => (button.textContent = label);
  };
  return h("div", { class: "stack copyable" }, block(text),
    h("button", { type: "button", class: "small", onclick: copy }, label));
}

/** Each once, also if several nodes got it. @param {v1.ConnectorTestReply_Entry[]} results */
export function untrustedCertificates(results) {
  const senders = new Map(results.map(({ name, untrusted_certificate: pem }) => [pem, name]));
  return [...senders].filter(([pem]) => pem).map(([pem, name]) => h("div", { class: "stack" },
    h("p", {}, `The remote system of ${name} sent this certificate, which is not trusted. ` +
      "Compare its fingerprint with the one that the server shows, before you save it as the " +
      "file of security.trust."),
    copyableBlock(pem, "Copy certificate")));
}
