// Recorded messages as a CSV or JSON file.

import { hasRole } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { fromBase64 } from "../lib/format.js";
import { readBatch } from "./history_pages.js";

/** @typedef {import("./history_pages.js").Batch} Batch */

const LIMITS = { newestFirst: false, messages: 100_000, bytes: 32 * 2 ** 20, ms: 60_000 };
const FIELDS = /** @type {const} */ (["position", "time", "topic", "qos", "retain", "client_id",
  "user", "size", "expired"]);
const NUMBER = /^-?\d+(\.\d+)?(e[+-]?\d+)?$/i;
const REVOKE_AFTER_MS = 60_000;

/** RFC 4180. An apostrophe keeps a spreadsheet from evaluating the text. @param {string} text */
function csvCell(text) {
  if (NUMBER.test(text)) return text;
  return `"${/^\s*[=+\-@＝＋－＠]/.test(text) ? "'" : ""}${text.replaceAll('"', '""')}"`;
}

/** The encoding and the payload. @param {string} base64 */
function payloadCells(base64) {
  try {
    const text = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true })
      .decode(fromBase64(base64));
    return /(?![\t\r\n])\p{Cc}/u.test(text) ? ["base64", base64] : ["text", text];
  } catch {
    return ["base64", base64];
  }
}

/** @param {Batch} batch */
function csvParts({ messages }) {
  const payloads = hasRole("inspect");
  const rows = messages.map((message) => [...FIELDS.map((name) => String(message[name])),
    ...(payloads ? payloadCells(message.payload) : [])].map(csvCell));
  // Without the byte order mark, Excel does not read the file as UTF-8.
  return ["\uFEFF", ...[[...FIELDS, ...(payloads ? ["encoding", "payload"] : [])], ...rows]
    .map((row) => `${row.join(",")}\r\n`)];
}

/** As quoratectl prints it, and `complete`. @param {Batch} batch */
function jsonParts({ messages, next, complete }) {
  return [JSON.stringify({ messages: messages.map((each) => ({ ...each, size: Number(each.size) })),
    next, complete }), "\n"];
}

/**
 * Downloads the oldest messages of the selection, and returns them.
 * @param {import("./history_pages.js").Selection} selection
 * @param {"csv" | "json"} format
 * @param {AbortSignal} signal
 */
export async function exportHistory(selection, format, signal) {
  const batch = await readBatch(selection, LIMITS, signal);
  const file = format === "csv" ? new Blob(csvParts(batch), { type: "text/csv" })
    : new Blob(jsonParts(batch), { type: "application/json" });
  const url = URL.createObjectURL(file);
  h("a", { href: url, download: `${selection.name}${batch.complete ? "" : "-partial"}.${format}` })
    .click();
  setTimeout(() => URL.revokeObjectURL(url), REVOKE_AFTER_MS);
  return batch;
}
