// The form that selects a history, its topics and a time range.

import { h } from "../lib/dom.js";
import { dateTime } from "../lib/format.js";
import { field } from "../lib/widgets.js";
import { NameInput } from "./topic_parts.js";

const CUSTOM = "custom";
const SPANS = [["15m", "Last 15 minutes"], ["1h", "Last hour"], ["12h", "Last 12 hours"],
  ["24h", "Last 24 hours"], ["7d", "Last 7 days"], ["", "Everything"], [CUSTOM, "From … to …"]];
const DAY_MS = 86_400_000;

/** @param {HTMLInputElement} input of a local time */
function rfc3339({ value }) {
  return value && new Date(value).toISOString();
}

export class HistoryForm {
  #name;
  #topic;
  #span = h("select", { onchange: () => this.#spanChanged() }, SPANS.map(([value, text]) =>
    h("option", { value, selected: value === "24h" }, text)));
  #since = h("input", { type: "datetime-local", step: 1,
    value: dateTime(Date.now() - DAY_MS).replace(" ", "T") });
  #until = h("input", { type: "datetime-local", step: 1 });
  #custom = h("div", { class: "row fields", hidden: true }, field("From", this.#since),
    field("To", this.#until));

  /** @param {string[]} names of histories @param {string} topic @param {() => void} show */
  constructor(names, topic, show) {
    this.show = show;
    this.#name = h("select", { onchange: show }, names.map((name) => h("option", {}, name)));
    this.#topic = new NameInput(topic, { placeholder: "All topics" });
    /** @param {SubmitEvent} event */
    const submit = (event) => {
      event.preventDefault();
      show();
    };
    this.element = h("form", { class: "stack history-form", onsubmit: submit },
      h("div", { class: "row fields" }, names.length > 1 && field("History", this.#name),
        field("Topic or filter", this.#topic.element), field("Time range", this.#span),
        h("button", {}, "Show")),
      this.#custom);
  }

  /** @returns {import("./history_pages.js").Selection} */
  get selection() {
    const custom = this.#span.value === CUSTOM;
    return { name: this.#name.value, range: { topic: this.#topic.value, after: "", through: "",
      since: custom ? rfc3339(this.#since) : this.#span.value,
      until: custom ? rfc3339(this.#until) : "" } };
  }

  /** @param {string} topic */
  showTopic(topic) {
    const before = this.#topic.element;
    this.#topic = new NameInput(topic, { placeholder: before.placeholder });
    before.replaceWith(this.#topic.element);
    this.show();
  }

  #spanChanged() {
    this.#custom.hidden = this.#span.value !== CUSTOM;
    if (this.#custom.hidden) this.show();
  }
}
