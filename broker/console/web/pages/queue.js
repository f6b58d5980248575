// The messages of one queue, page by page: of a client, a connector or a shared subscription.

import { collect, messageOf } from "../lib/api.js";
import { commandLine, quoratectl } from "../lib/command.js";
import { h, literal, update } from "../lib/dom.js";
import { plural } from "../lib/format.js";
import { href } from "../lib/page.js";
import { card, field, missingNotice, notice, region } from "../lib/widgets.js";
import { messageTable } from "./client_queue.js";
import { NameInput } from "./topic_parts.js";

/**
 * @typedef {object} Found
 * @property {v1.QueueEntry[]} entries
 * @property {v1.MissingPart[]} missing
 * @property {string} next
 * @property {number} scanned
 */

const PAGE_ROWS = 50;

class QueueBrowser {
  #result = region("stack queue-messages");
  #topic;
  #order = h("select", { onchange: () => this.#restart() },
    h("option", { value: "" }, "Oldest first"), h("option", { value: "newest" }, "Newest first"));

  /** The cursors of the pages before this one. @type {string[]} */
  #earlier = [];

  /** @param {import("../lib/page.js").Page} page @param {import("./client_queue.js").Queue} queue */
  constructor(page, queue) {
    this.page = page;
    this.queue = queue;
    this.#topic = new NameInput(page.params.get("topic"), { placeholder: "plant/+/alarms/#" });
    this.#order.value = page.params.get("order") === "newest" ? "newest" : "";
    this.reload = page.poll((signal) => this.#load(signal), Infinity);
    const submit = (/** @type {SubmitEvent} */ event) => {
      event.preventDefault();
      this.#restart();
    };
    this.element = card({ title: "Messages", actions: h("button",
      { type: "button", class: "small", onclick: () => this.reload() }, "Reload") },
    h("form", { class: "row fields topic-form", onsubmit: submit },
      field("Topic filter", this.#topic.element), field("Order", this.#order),
      h("button", { class: "primary" }, "Filter")),
    this.#result);
  }

  #restart() {
    this.#earlier = [];
    this.page.remember({ topic: this.#topic.value, order: this.#order.value });
    this.#go("");
  }

  /** @param {string} after */
  #go(after) {
    this.page.remember({ after });
    this.reload();
  }

  get #asked() {
    const { params } = this.page;
    return { topic: params.get("topic") ?? "", after: params.get("after") ?? "",
      newest_first: params.get("order") === "newest", limit: PAGE_ROWS };
  }

  /** @param {AbortSignal} signal */
  async #load(signal) {
    update(this.#result, h("p", { class: "empty loading" }, "Loading…"));
    try {
      const replies = await collect("Shards/QueueShow", { ...this.queue, ...this.#asked }, signal);
      update(this.#result, this.#view({
        entries: replies.flatMap((reply) => reply.messages),
        missing: replies.flatMap((reply) => reply.missing),
        next: replies.at(-1)?.next ?? "",
        scanned: replies.reduce((sum, reply) => sum + Number(reply.scanned), 0),
      }));
    } catch (error) {
      if (!signal.aborted) update(this.#result, notice("critical", messageOf(error)));
    }
  }

  /** @param {Found} found */
  #view({ entries, missing, next, scanned }) {
    const { topic, after, newest_first: newest, limit } = this.#asked;
    const { client_id: id, group } = this.queue;
    const searching = next !== "" && entries.length < limit;
    const button = (/** @type {string} */ text, /** @type {boolean} */ enabled,
      /** @type {() => void} */ onclick) =>
      h("button", { type: "button", class: "small", disabled: !enabled, onclick }, text);
    let empty = after ? "No more messages are queued." : "No messages are queued.";
    if (topic) empty = next ? "No match so far." : `No ${after ? "further " : ""}message matches.`;
    return [missingNotice(missing),
      messageTable(this.queue, entries, empty),
      h("div", { class: "row end" },
        h("small", { class: "scanned" }, topic
          ? `Found ${entries.length} in ${plural(scanned, "message")}.`
          : `${plural(entries.length, "message")} on this page.`),
        button("First page", after !== "", () => {
          this.#earlier = [];
          this.#go("");
        }),
        button("Previous", this.#earlier.length > 0, () => this.#go(this.#earlier.pop() ?? "")),
        button(searching ? "Search further" : "Next", next !== "", () => {
          this.#earlier.push(after);
          this.#go(next);
        })),
      commandLine(quoratectl("queue show", [group || id],
        { shared: group !== "", topic, newest, limit, after }))];
  }
}

/** @param {import("../lib/page.js").Page} page */
export function render(page) {
  const group = page.params.get("group") ?? "";
  const id = group ? "" : page.params.get("id") ?? "";
  if (!id && !group) {
    page.show({ title: "Queue" }, notice("info", "This link names no queue."));
    return;
  }
  const lead = id ? h("a", { href: href("client", { id }) }, "Back to the client")
    : "Messages that no member has been given yet. A spread group has a queue in each part.";
  page.show({ title: h("span", {}, "Queue of ", literal(group || id)), lead },
    new QueueBrowser(page, { client_id: id, group }).element);
}
