// A plot of one number of a topic's messages.

import { TimeChart } from "../lib/chart.js";
import { h, literal, update } from "../lib/dom.js";
import { card } from "../lib/widgets.js";

/** @typedef {import("./topic_samples.js").Sample} Sample */

const SPAN_MIN_MS = 1000;
const FIGURE = new Intl.NumberFormat("en", { maximumSignificantDigits: 10 });

export class TopicPlot {
  #field = h("select", { "aria-label": "Plotted value", onchange: () => this.#choose() });
  element = card({ title: "Plot", actions: this.#field });
  /** @type {TimeChart | null} */
  #chart = null;
  #topic = "";
  /** @type {string | null} */
  #chosen = null;
  /** @type {Sample | undefined} */
  #drawn;
  /** @type {Sample[]} */
  #samples = [];
  /** @type {number[]} */
  #gaps = [];

  /** @param {AbortSignal} signal */
  constructor(signal) {
    this.signal = signal;
    this.element.hidden = true;
  }

  #choose() {
    [this.#chosen, this.#drawn] = [this.#field.value, undefined];
    this.draw(this.#topic, this.#samples, this.#gaps);
  }

  /**
   * @param {string} topic @param {Sample[]} samples the oldest first
   * @param {number[]} [gaps] the times at which the line is broken
   */
  draw(topic, samples, gaps = []) {
    if (topic !== this.#topic) [this.#topic, this.#chosen] = [topic, null];
    [this.#samples, this.#gaps] = [samples, gaps];
    const latest = samples.at(-1);
    this.element.hidden = !latest;
    if (!latest || latest === this.#drawn) return;
    this.#drawn = latest;
    const recent = samples.slice(-10).flatMap((sample) => [...sample.numbers.keys()]);
    // Time stamps and sequence numbers make poor first choices.
    const chosen = (this.#chosen ??=
      recent.find((name) => !/^(ts|time(stamp)?|id|seq|bdSeq)$/i.test(name)) ?? recent[0]);
    const names = [...new Set([...recent, chosen])];
    update(this.#field, names.map((name) => h("option", { value: name, "data-key": name },
      literal(name).textContent || "Payload")));
    if (this.#field.value !== chosen) this.#field.value = chosen;
    this.#field.hidden = names.length === 1 && chosen === "";
    if (!this.#chart) {
      this.#chart = new TimeChart({ title: "Plot", series: ["Value"], fromZero: false,
        format: (value) => FIGURE.format(value) }, this.signal);
      this.element.append(this.#chart.element);
    }
    this.#chart.set([this.#points(samples, chosen)],
      Math.min(samples[0].at, latest.at - SPAN_MIN_MS), latest.at);
  }

  /** @param {Sample[]} samples @param {string} name */
  #points(samples, name) {
    /** @type {import("../lib/chart.js").Point[]} */
    const points = [];
    for (const { at, numbers } of samples) {
      const y = numbers.get(name);
      if (y === undefined) continue;
      const before = points.at(-1)?.x ?? at;
      const gap = this.#gaps.find((each) => before < each && each <= at);
      if (gap) points.push({ x: gap, y: null });
      points.push({ x: at, y });
    }
    return points;
  }
}
