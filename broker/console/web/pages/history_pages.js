// Reads a bounded part of a history. Each request for payloads is audited, so nothing here polls.

import { call, hasRole } from "../lib/api.js";

/** @typedef {{topic: string, since: string, until: string, after: string, through: string}} Range */
/** @typedef {{name: string, range: Range}} Selection */
/**
 * @typedef {object} Batch
 * @property {v1.RecordedMessage[]} messages in the order of reading
 * @property {Range} range with absolute times and an end, so that it keeps its meaning
 * @property {string} next where the next batch begins
 * @property {boolean} complete false: a limit has ended it
 */

const PAGE_MESSAGES = 1000;

/** Roughly the memory that it takes. @param {v1.RecordedMessage} message */
function sizeOf({ topic, payload, client_id: client, user, user_properties: pairs }) {
  return pairs.reduce((sum, { name, value }) => sum + name.length + value.length,
    topic.length + payload.length + client.length + user.length);
}

/**
 * @param {Selection} selection
 * @param {{newestFirst: boolean, messages: number, bytes: number, ms: number}} limits
 * @param {AbortSignal} signal
 * @returns {Promise<Batch>}
 */
export async function readBatch({ name, range }, limits, signal) {
  /** @type {Batch} */
  const batch = { messages: [], range: { ...range }, next: "", complete: false };
  const end = performance.now() + limits.ms;
  let size = 0;
  do {
    const rest = batch.next && { [limits.newestFirst ? "through" : "after"]: batch.next };
    const page = await call("Histories/HistoryRead", { name, range: { ...batch.range, ...rest },
      limit: Math.min(PAGE_MESSAGES, limits.messages - batch.messages.length),
      newest_first: limits.newestFirst, no_payloads: !hasRole("inspect") }, signal);
    Object.assign(batch.range,
      { since: page.since, until: page.until, through: batch.range.through || page.newest });
    batch.messages.push(...page.messages);
    size += page.messages.reduce((sum, message) => sum + sizeOf(message), 0);
    [batch.next, batch.complete] = [page.next, page.complete];
  } while (!batch.complete && batch.messages.length < limits.messages && size < limits.bytes &&
    performance.now() < end);
  return batch;
}

/** Whether some topic matches both topic filters. @param {string} left @param {string} right */
export function filtersOverlap(left, right) {
  const [a, b] = [left.split("/"), right.split("/")];
  // [MQTT-4.7.2-1]
  if (left.startsWith("$") !== right.startsWith("$")) return false;
  for (let at = 0; at < Math.max(a.length, b.length); ++at) {
    if (a[at] === "#" || b[at] === "#") return true;
    if (at >= a.length || at >= b.length) return false;
    if (a[at] !== b[at] && a[at] !== "+" && b[at] !== "+") return false;
  }
  return true;
}
