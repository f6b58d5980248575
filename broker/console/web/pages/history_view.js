// The recorded messages of a time range: a plot, a list and the export.

import { hasRole, messageOf } from "../lib/api.js";
import { commandLine, quoratectl } from "../lib/command.js";
import { h, literal, shortLiteral, update } from "../lib/dom.js";
import { bytes, count, dateTime, plural } from "../lib/format.js";
import { card, facts, notice, table } from "../lib/widgets.js";
import { clientLink, muted, userName } from "./client_parts.js";
import { payloadView, showMessage } from "./client_queue.js";
import { exportHistory } from "./history_export.js";
import { HistoryForm } from "./history_form.js";
import { readBatch } from "./history_pages.js";
import { numbersOf, plainPayload, summary } from "./topic_payload.js";
import { TopicPlot } from "./topic_plot.js";

/** @typedef {import("./history_pages.js").Selection} Selection */
/** @typedef {import("./history_pages.js").Batch} Batch */

// The plot shows one batch, and the list turns through it.
const BATCH = { newestFirst: true, messages: 5000, bytes: 8 * 2 ** 20, ms: 10_000 };
const ROWS = 25;

/** @param {Selection} selection @param {import("../lib/command.js").Flags} [more] */
function readCommand({ name, range: { topic, since, until } }, more) {
  return quoratectl("history read", [name],
    { topic, since, until, "no-payloads": !hasRole("inspect"), ...more });
}

/** @param {string} name of the history @param {v1.RecordedMessage} message */
function showRecorded(name, message) {
  const { position, topic, client_id: client, user_properties: pairs } = message;
  showMessage(["Recorded on ", shortLiteral(topic)],
    readCommand({ name, range: { topic, since: "", until: "", after: "", through: "" } },
      { through: position, last: 1 }),
    Promise.resolve([facts([
      ["Recorded", h("span", { title: message.time }, dateTime(message.time))],
      ["Sender", client && !client.startsWith("$") ? clientLink(client)
        : client ? shortLiteral(client) : muted("unknown")],
      client !== "" && ["User", userName(message.user)],
      ["QoS", `${message.qos}${message.retain ? ", retained" : ""}`],
      message.expired && ["Expired", "Yes"],
      ["Position", h("span", { class: "mono" }, position)],
      message.content_type !== "" && ["Content type", literal(message.content_type)],
      pairs.length > 0 && ["User properties",
        pairs.map((pair) => h("div", {}, literal(`${pair.name}=${pair.value}`)))],
    ]), hasRole("inspect") && payloadView(message.payload, Number(message.size))].flat()));
}

/** The oldest first. @param {v1.RecordedMessage[]} messages */
function samplesOf(messages) {
  return messages.map(({ time, payload, size }) =>
    ({ at: Date.parse(time), numbers: numbersOf(plainPayload(payload, size)) }))
    .filter(({ numbers }) => numbers.size > 0).reverse().sort((a, b) => a.at - b.at);
}

export class HistoryView {
  #exportButtons = h("div", { class: "row" });
  #exported = h("div", { class: "stack history-export", "aria-live": "polite" });
  #list = h("div", { class: "stack history-messages" });
  #running = new AbortController();
  #exporting = false;
  /** The end of each batch up to the shown one. @type {string[]} */
  #ends = [];

  /**
   * @param {{names: string[], topic: string, title: string}} start
   * @param {AbortSignal} signal
   */
  constructor({ names, topic, title }, signal) {
    this.signal = signal;
    this.form = new HistoryForm(names, topic, () => this.show());
    this.plot = new TopicPlot(signal);
    this.element = h("div", { class: "stack history" },
      card({ title, actions: this.#exportButtons }, this.form.element, this.#exported),
      this.plot.element, this.#list);
  }

  show() {
    update(this.#exported);
    this.#load(this.form.selection, [""], false);
  }

  /**
   * @param {Selection} asked @param {string[]} ends of the batches, of which the last is read
   * @param {boolean} backwards whether to begin with its last rows
   */
  async #load({ name, range }, ends, backwards) {
    this.#running.abort();
    this.#running = new AbortController();
    const signal = AbortSignal.any([this.signal, this.#running.signal]);
    this.#draw(h("p", { class: "empty" }, "Loading…"));
    update(this.#exportButtons);
    try {
      const batch =
        await readBatch({ name, range: { ...range, through: ends.at(-1) ?? "" } }, BATCH, signal);
      this.#ends = [...ends.slice(0, -1), batch.range.through];
      const selection = { name, range: { ...batch.range, through: this.#ends[0] } };
      const { messages } = batch;
      const single = messages.every(({ topic }) => topic === messages[0].topic);
      this.plot.draw(messages[0]?.topic ?? "", single ? samplesOf(messages) : []);
      if (messages.length > 0 || !batch.complete || ends.length > 1) this.#offerExport(selection);
      const last = Math.max(0, Math.ceil(messages.length / ROWS) - 1) * ROWS;
      this.#turn(selection, batch, backwards ? last : 0);
    } catch (error) {
      if (signal.aborted) return;
      this.plot.draw("", []);
      this.#draw(notice("critical", `The history was not read: ${messageOf(error)}`));
    }
  }

  /** @param {...import("../lib/dom.js").Content} content */
  #draw(...content) {
    update(this.#list, card({ title: "Messages" }, ...content));
  }

  /** @param {Selection} selection @param {Batch} batch @param {number} first its first row */
  #turn(selection, batch, first) {
    const { messages, complete, next } = batch;
    const ends = this.#ends;
    const rows = messages.slice(first, first + ROWS);
    const several = messages.some(({ topic }) => topic !== selection.range.topic);
    const newer = first > 0 ? () => this.#turn(selection, batch, first - ROWS)
      : ends.length > 1 && (() => this.#load(selection, ends.slice(0, -1), true));
    const older = first + ROWS < messages.length ? () => this.#turn(selection, batch, first + ROWS)
      : !complete && (() => this.#load(selection, [...ends, next], false));
    const button = (/** @type {string} */ label, /** @type {false | (() => void)} */ onclick) =>
      h("button", { type: "button", class: "small", "data-key": label, onclick,
        "aria-disabled": !onclick && "true" }, label);
    this.#draw(
      !hasRole("inspect") && notice("info", "Payloads and the plot need the role admin or inspect."),
      messages.length > 0 && (!complete || ends.length > 1) && notice("info",
        `The range has more than can be shown at once. These ${plural(messages.length, "message")} ` +
        `are from ${dateTime(messages[messages.length - 1].time)} to ${dateTime(messages[0].time)}.`),
      table({ columns: this.#columns(selection.name, several), rows,
        key: ({ position }) => position,
        empty: complete ? "No message is recorded in this time range."
          : "No message was found so far. Choose Older to search on." }),
      (rows.length > 0 || newer || older) && h("div", { class: "row", "data-key": "paging" },
        h("span", { class: "muted grow" }, rows.length > 0 &&
          `${count(first + 1)} to ${count(first + rows.length)} of ${count(messages.length)}, ` +
          "newest first"),
        button("Newer", newer), button("Older", older)),
      several && rows.length > 0 && hasRole("inspect") &&
        h("small", {}, "Choose a topic in the list to plot its numbers."),
      commandLine(readCommand(selection, { limit: "0" })));
  }

  /**
   * @param {string} name @param {boolean} topics
   * @returns {import("../lib/widgets.js").Column<v1.RecordedMessage>[]}
   */
  #columns(name, topics) {
    const link = (/** @type {() => void} */ onclick, /** @type {string | Node} */ text) =>
      h("button", { type: "button", class: "link", onclick }, text);
    /** @type {import("../lib/widgets.js").Column<v1.RecordedMessage>[]} */
    const columns = [
      { title: "Time", cell: (message) =>
        link(() => showRecorded(name, message), dateTime(message.time)) },
      { title: "Topic", cell: ({ topic }) =>
        link(() => this.form.showTopic(topic), shortLiteral(topic)) },
      { title: "Payload", cell: ({ payload, size }) => (Number(size) === 0 ? muted("empty")
        : h("span", { class: "mono" }, literal(summary(plainPayload(payload, size))))) },
      { title: "Size", numeric: true, optional: hasRole("inspect"),
        cell: ({ size }) => bytes(size) }];
    return columns.filter(({ title }) =>
      (title !== "Topic" || topics) && (title !== "Payload" || hasRole("inspect")));
  }

  /** @param {Selection} selection */
  #offerExport(selection) {
    update(this.#exportButtons, /** @type {const} */ (["csv", "json"]).map((format) =>
      h("button", { type: "button", class: "small", onclick: () => this.#export(selection, format) },
        `Export ${format.toUpperCase()}`)));
  }

  /** @param {Selection} selection @param {"csv" | "json"} format */
  async #export(selection, format) {
    if (this.#exporting) return;
    this.#exporting = true;
    update(this.#exported, h("p", { class: "muted" }, "Exporting…"));
    try {
      const { messages, complete, next } = await exportHistory(selection, format, this.signal);
      const exported = plural(messages.length, "message");
      update(this.#exported, complete ? notice("ok", `Exported ${exported}.`) : [
        notice("warning", `The export is cut: it has only the oldest ${exported} of the range. ` +
          "Choose a shorter range, or get the rest with this command."),
        commandLine(readCommand(selection, { after: next, limit: "0", output: format }))]);
    } catch (error) {
      update(this.#exported, notice("critical", `Nothing was exported: ${messageOf(error)}`));
    }
    this.#exporting = false;
  }
}
