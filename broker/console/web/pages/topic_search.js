// Searches the retained topics, and the live ones that the page has seen.

import { call, messageOf } from "../lib/api.js";
import { commandLine, quoratectl } from "../lib/command.js";
import { h, literal, update } from "../lib/dom.js";
import { plural, shortened } from "../lib/format.js";
import { missingNotice, notice } from "../lib/widgets.js";
import { retainedMark } from "./topic_tree.js";

const DELAY_MS = 300;
const PAGE_SIZE = 50;
const RESULTS_MAX = 500;
// A reply may end early and be empty.
const CALLS_MAX = 20;

/** The server's rule: a filter with + or #, otherwise a part in any case. @param {string} text */
function matcher(text) {
  const lower = text.toLowerCase();
  const filter = text.split("/");
  return (/** @type {string} */ topic) => {
    if (!/[+#]/.test(text)) return topic.toLowerCase().includes(lower);
    const levels = topic.split("/", filter.length + 1);
    if (topic.startsWith("$") && /^[+#]/.test(text)) return false;
    return (filter.at(-1) === "#" || levels.length === filter.length) && filter.every((level, at) =>
      level === "#" || level === levels[at] || (level === "+" && at < levels.length));
  };
}

export class TopicSearch {
  results = h("div", { class: "stack search-results" });
  text = "";
  /** @type {v1.Retained[]} */
  #found = [];
  /** @type {v1.MissingPart[]} */
  #missing = [];
  #next = "";
  #limit = PAGE_SIZE;
  #error = "";
  #searching = false;
  #timer = 0;
  #run = new AbortController();

  /**
   * @param {import("./topic_store.js").TopicStore} store
   * @param {import("../lib/page.js").Page} page
   * @param {(topic: string) => void} select
   */
  constructor(store, page, select) {
    this.store = store;
    this.page = page;
    this.select = select;
    this.input = h("input", { type: "search", "aria-label": "Search topics", spellcheck: "false",
      placeholder: "Search: oven, or plant/+/state",
      autocapitalize: "off", value: page.params.get("search") ?? "",
      oninput: () => this.#edited(DELAY_MS) });
    if (this.input.value) this.#edited(0);
  }

  /** @param {number} delayMs */
  #edited(delayMs) {
    clearTimeout(this.#timer);
    this.#run.abort();
    this.text = this.input.value;
    this.page.remember({ search: this.text });
    [this.#found, this.#missing, this.#next, this.#error] = [[], [], "", ""];
    [this.#limit, this.#searching] = [PAGE_SIZE, this.text !== ""];
    if (this.text) this.#timer = setTimeout(() => this.#load(), delayMs);
    this.store.changed();
  }

  async #load() {
    this.#run = new AbortController();
    const signal = AbortSignal.any([this.page.signal, this.#run.signal]);
    this.#searching = true;
    try {
      for (let calls = 0; calls < CALLS_MAX && this.#found.length < this.#limit; calls += 1) {
        const reply = await call("Messages/TopicSearch", { text: this.text, after: this.#next,
          limit: this.#limit - this.#found.length }, signal);
        this.#found.push(...reply.retained);
        this.#missing.push(...reply.missing);
        this.#next = reply.next;
        if (!reply.next) break;
      }
    } catch (error) {
      if (signal.aborted) return;
      this.#error = messageOf(error);
    }
    this.#searching = false;
    this.store.changed();
  }

  #more() {
    if (this.#searching) return;
    this.#limit += PAGE_SIZE;
    if (this.#next) this.#load();
    this.store.changed();
  }

  draw() {
    if (!this.text) return update(this.results);
    const command = commandLine(quoratectl("topic search", [this.text]));
    if (this.#error) return update(this.results, notice("critical", this.#error));
    const matches = matcher(this.text);
    const retained = new Set(this.#found.map((each) => each.topic));
    const live = [...this.store.liveNodes].map((node) => node.topic).filter(matches);
    const topics = [...new Set([...retained, ...live])].sort();
    const more = this.#next !== "" || topics.length > this.#limit;
    const partial = this.#next !== "" || this.#missing.length > 0;
    update(this.results,
      h("p", { class: this.#searching ? "muted loading" : "muted" }, this.#searching ? "Searching…"
        : `${partial ? "At least " : ""}${plural(topics.length, "topic")} found, retained or live`),
      missingNotice(this.#missing),
      h("ul", { "data-key": "found" }, topics.slice(0, this.#limit).map((topic) =>
        h("li", { "data-key": topic }, h("button", { type: "button",
          "aria-current": topic === this.store.selected?.topic && "true",
          onclick: () => this.select(topic) }, literal(shortened(topic, 300))),
        retained.has(topic) && retainedMark()))),
      more && (this.#limit < RESULTS_MAX
        ? h("button", { type: "button", "data-key": "more", onclick: () => this.#more() },
          "Show more")
        : h("p", { class: "muted" }, `These are the first ${RESULTS_MAX}. Narrow the search.`)),
      command);
  }
}
