// What chosen clients do, on all nodes, as it happens.

import { messageOf, stream } from "../lib/api.js";
import { nodeName } from "../lib/cluster.js";
import { commandLine, quoratectl } from "../lib/command.js";
import { h, sentence, shortLiteral, update } from "../lib/dom.js";
import { bytes, count, plural, shortened, time } from "../lib/format.js";
import { href } from "../lib/page.js";
import { badge, card, field, missingNotice, notice, table } from "../lib/widgets.js";
import { NameInput, throttled, topicTabs } from "./topic_parts.js";

/** @typedef {v1.TraceLine & {serial: number}} Line */

const LINES_MAX = 500;
const DRAW_EVERY_MS = 400;
// A trace slows a busy broker, so one that is forgotten has to end.
const TRACE_MINUTES = 10;
/** @type {Record<string, import("../lib/widgets.js").Tone>} */
const TONES = { accepted: "ok", queued: "ok", sent: "ok", granted: "ok", removed: "ok",
  stored: "ok", denied: "critical", refused: "critical", dropped: "warning",
  no_subscriber: "warning", unknown: "warning", pending: "info", connection_lost: "warning",
  keep_alive: "warning", taken_over: "warning", protocol_error: "critical",
  not_authorized: "critical", quota_exceeded: "critical" };
/** @type {Record<number, string>} */
const REASONS = { 0x04: "disconnect with will", 0x83: "implementation specific error",
  0x86: "bad user name or password", 0x88: "server unavailable", 0x8a: "banned",
  0x87: "not authorized", 0x8d: "keep alive timeout", 0x8e: "session taken over",
  0x8f: "topic filter invalid", 0x90: "topic name invalid", 0x95: "packet too large",
  0x97: "quota exceeded", 0x98: "administrative action", 0x99: "payload format invalid" };

/** @param {Line} line */
function isMessage({ what }) {
  return what === "publish" || what === "deliver";
}

/** @param {Line} line */
function details(line) {
  const code = line.reason_code;
  const reason = `${REASONS[code] ?? "reason"} (0x${code.toString(16).padStart(2, "0")})`;
  const sized = line.what === "publish" || (line.what === "deliver" && line.outcome !== "denied");
  const hasQos = sized || (line.topic !== "" && ["subscribe", "will"].includes(line.what));
  return sentence(shortened([hasQos && `QoS ${line.qos}`, sized && bytes(line.bytes),
    line.retain && "retain",
    !line.topic && line.address, !line.topic && line.user && `user ${line.user}`,
    (code === 0x04 || code > 0x80) && reason, line.detail,
    line.traceparent && `traceparent ${line.traceparent}`].filter(Boolean).join(", "), 500));
}

/** @param {v1.TraceReceiver} receiver */
function receiverName({ kind, name, outcome }) {
  const shown = shortLiteral(name);
  return [kind === "connector" && "connector ",
    kind === "session" ? h("a", { href: href("client", { id: name }) }, shown) : shown,
    outcome !== "queued" && ` (${outcome.replaceAll("_", " ")})`];
}

/** @param {string} label @param {v1.TraceReceiver[]} named @param {number} all */
function receivers(label, named, all) {
  return all > 0 && h("div", {}, `${label} `,
    ...named.flatMap((each, at) => [at > 0 && ", ", ...receiverName(each)]),
    all > named.length && ` and ${count(all - named.length)} more`);
}

/** @param {Line} line */
function outcomeOf(line) {
  if (!line.outcome) return h("small", {}, "Not reported by this node's version");
  const queued = line.receivers.filter(({ outcome }) => outcome === "queued");
  const others = line.receivers.filter(({ outcome }) => outcome !== "queued");
  return h("div", { class: "outcome" },
    badge(TONES[line.outcome] ?? "neutral", line.outcome.replaceAll("_", " ")), " ",
    h("div", {}, receivers(line.outcome === "queued" ? "for" : "queued for", queued,
      line.queued_for), receivers("not for", others, line.skipped),
    ...[line.rule, line.why].map((text) => text && h("div", {}, sentence(shortened(text, 500))))));
}

/** @type {import("../lib/widgets.js").Column<Line>[]} */
const COLUMNS = [
  { title: "Time", cell: ({ at }) => h("span", { class: "mono nowrap" },
    `${time(at)}.${String(new Date(at).getMilliseconds()).padStart(3, "0")}`) },
  { title: "Event", cell: ({ what }) => what },
  { title: "Client", cell: ({ client_id: id }) =>
    h("a", { href: href("client", { id }) }, shortLiteral(id)) },
  { title: "Topic", cell: (line) => {
    const shown = shortLiteral(line.topic);
    return isMessage(line) ? h("a", { href: href("topics", { topic: line.topic }) }, shown) : shown;
  } },
  { title: "Details", cell: details },
  { title: "Outcome", cell: outcomeOf },
  { title: "Node", optional: true,
    cell: ({ node }) => h("span", { class: "nowrap" }, nodeName(node)) },
];

class TracePage {
  #button = h("button", { class: "primary" });
  #command = h("div");
  #state = h("div", { class: "row trace-state" });
  #notices = h("div", { class: "stack" });
  #list = h("div", { class: "trace-lines" });
  /** The newest first. @type {Line[]} */
  #lines = [];
  #seen = 0;
  #dropped = 0;
  /** All that have failed to answer. @type {Map<number, v1.MissingNode>} */
  #missing = new Map();
  /** @type {AbortController | null} */
  #run = null;
  #begun = false;
  /** Why the trace ended by itself. @type {Parameters<typeof notice> | null} */
  #ending = null;

  /** @param {import("../lib/page.js").Page} page */
  constructor(page) {
    this.page = page;
    this.client = new NameInput(page.params.get("client"), { placeholder: "All, or pump-*" });
    this.topic = new NameInput(page.params.get("topic"), { placeholder: "All, or plant/#" });
    this.address = new NameInput(page.params.get("address"), { placeholder: "All, or 10.0.4.*" });
    this.changed = throttled(() => this.#draw(), DRAW_EVERY_MS, page.signal);
    document.addEventListener("visibilitychange", () => this.#stopIfHidden(),
      { signal: page.signal });
  }

  get #filter() {
    return { client: this.client.value, topic: this.topic.value, address: this.address.value };
  }

  show() {
    this.page.show({ title: "Trace", lead: "Connects, subscriptions and messages with their " +
      `outcomes, without payloads. A trace slows a busy broker and ends after ${TRACE_MINUTES} minutes.` },
    topicTabs("Trace"),
    card({ title: "Filter" },
      h("form", { class: "row fields topic-form", oninput: () => this.#draw(),
        onsubmit: (event) => this.#submit(event) },
      field("Client ID", this.client.element), field("Topic filter", this.topic.element),
      field("Address", this.address.element), this.#button), this.#command),
    card({ title: "Events", actions: [this.#state,
      h("button", { type: "button", class: "small", onclick: () => this.#clear() }, "Clear")] },
    this.#notices, this.#list));
    this.#draw();
  }

  /** @param {SubmitEvent} event */
  #submit(event) {
    event.preventDefault();
    if (this.#run) {
      this.#run.abort();
      this.#run = null;
    } else {
      [this.#run, this.#begun, this.#ending] = [new AbortController(), false, null];
      this.page.remember(this.#filter);
      this.#read(AbortSignal.any([this.page.signal, this.#run.signal]));
    }
    this.#draw();
  }

  #stopIfHidden() {
    if (!document.hidden || !this.#run) return;
    this.#run.abort();
    this.#run = null;
    this.#ending = ["info",
      "The trace stopped because this tab was hidden. Start it again to see more."];
    this.#draw();
  }

  #clear() {
    [this.#lines, this.#seen, this.#dropped, this.#ending] = [[], 0, 0, null];
    this.#missing.clear();
    this.#draw();
  }

  /** @param {AbortSignal} signal */
  async #read(signal) {
    const { client, topic, address } = this.#filter;
    const request = { only: { client_id: client, topic, address }, seconds: TRACE_MINUTES * 60 };
    /** @type {Parameters<typeof notice>} */
    let ending = ["info", "The trace has ended. Start it again to see more."];
    try {
      for await (const reply of stream("Admin/TraceTail", request, signal)) this.#take(reply);
    } catch (error) {
      ending = ["critical", `The trace has stopped: ${messageOf(error)}`];
    }
    if (signal.aborted) return;
    [this.#run, this.#ending] = [null, ending];
    this.#draw();
  }

  /** Replaces the pending line of the same packet, if one is shown. @param {v1.TraceLine} line */
  #settle(line) {
    const shown = this.#lines.find((each) => each.outcome === "pending" &&
      each.packet === line.packet);
    return Boolean(shown && Object.assign(shown, line));
  }

  /** @param {v1.TraceTailReply} reply */
  #take({ lines, dropped, missing }) {
    if (this.#begun && lines.length + Number(dropped) + missing.length === 0) return;
    this.#begun = true;
    const added = lines.filter((line) => !this.#settle(line));
    this.#seen += added.length;
    const fresh = added.slice(-LINES_MAX).reverse()
      .map((line, at) => ({ ...line, serial: this.#seen - at }));
    this.#lines = [...fresh, ...this.#lines].slice(0, LINES_MAX);
    this.#dropped += Number(dropped);
    for (const each of missing) this.#missing.set(each.node, each);
    this.changed();
  }

  #draw() {
    const running = this.#run !== null;
    this.#button.textContent = running ? "Stop" : "Start";
    for (const input of [this.client, this.topic, this.address]) input.element.readOnly = running;
    update(this.#command,
      commandLine(quoratectl("trace tail", [], { ...this.#filter, timeout: `${TRACE_MINUTES}m` })));
    update(this.#state, this.#seen > 0 && h("small", {}, this.#seen > LINES_MAX
      ? `The last ${LINES_MAX} of ${count(this.#seen)} events` : plural(this.#seen, "event")),
    running && this.#begun ? badge("ok", "Tracing")
      : badge("neutral", running ? "Starting" : "Stopped"));
    update(this.#notices, this.#ending && notice(...this.#ending),
      missingNotice([...this.#missing.values()]),
      this.#dropped > 0 && notice("warning",
        `The nodes dropped ${plural(this.#dropped, "event")} under load. Narrow the filter.`));
    update(this.#list, table({ columns: COLUMNS, rows: this.#lines,
      key: ({ serial }) => String(serial),
      empty: running ? "Waiting for events that match the filter."
        : "Start a trace to see what clients do from then on." }));
  }
}

/** @param {import("../lib/page.js").Page} page */
export function render(page) {
  new TracePage(page).show();
}
