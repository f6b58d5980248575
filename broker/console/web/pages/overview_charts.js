// The charts of the overview, and the choice of their range.

import { ApiError } from "../lib/api.js";
import { TimeChart } from "../lib/chart.js";
import { nodeName } from "../lib/cluster.js";
import { h, sentence, update } from "../lib/dom.js";
import { count, decimal, duration } from "../lib/format.js";
import { href } from "../lib/page.js";
import { card, region } from "../lib/widgets.js";
import { History } from "./overview_history.js";

/**
 * @typedef {object} Plot
 * @property {string} title
 * @property {(value: number) => string} format
 * @property {Record<string, string>} links by series: the page that breaks its figure down
 * @property {boolean} [whole]
 * @property {boolean} [quantiles] no sums, so a partial value is no lower bound
 * @property {Record<string, (sample: v1.HistorySample) => number | null>} series
 */

const POLL_MS = 5000;
const HOUR = 3600;
const RANGES = [300, 900, HOUR];
const rate = (/** @type {number} */ value) => `${decimal(value)}/s`;

/** In powers of 1000, so that the round steps of an axis stay round. @param {number} value */
function byteRate(value) {
  const power = Math.min(3, Math.floor(Math.log10(Math.max(1, value)) / 3));
  return `${decimal(value / 1000 ** power)} ${["B", "kB", "MB", "GB"][power]}/s`;
}

const mostFirst = (/** @type {string} */ sort) => href("clients", { sort, order: "descending" });

/** @type {Plot[]} */
const PLOTS = [
  { title: "Messages", format: rate, links: { In: mostFirst("rate"), Out: mostFirst("rate_out") },
    series: { In: (each) => each.received, Out: (each) => each.delivered } },
  { title: "Acknowledgement latency", format: (value) => `${decimal(value)} ms`, quantiles: true,
    links: { p50: href("nodes"), p99: href("nodes") },
    series: { p50: (each) => (Number(each.acks) ? each.ack_p50_ms : null),
      p99: (each) => (Number(each.acks) ? each.ack_p99_ms : null) } },
  { title: "Connections", format: count, whole: true,
    links: { Open: href("clients", { state: "online" }) },
    series: { Open: (each) => Number(each.connections) } },
  { title: "Backlog", format: count, whole: true, links: { Queued: mostFirst("queued") },
    series: { Queued: (each) => Number(each.queued) } },
  { title: "Dropped messages", format: rate, links: { Dropped: mostFirst("dropped") },
    series: { Dropped: (each) => each.dropped } },
  { title: "Traffic", format: byteRate,
    links: { In: mostFirst("byte_rate"), Out: mostFirst("byte_rate_out") },
    series: { In: (each) => each.bytes_received, Out: (each) => each.bytes_sent } },
];

/** A chart with its legend, which has the current values. */
class Panel {
  #legend = h("ul", { class: "legend" });
  #empty = h("p", { class: "nothing muted" });
  #plot;
  #chart;

  /** @param {Plot} plot @param {AbortSignal} signal */
  constructor(plot, signal) {
    this.#plot = plot;
    this.#chart = new TimeChart({ ...plot, series: Object.keys(plot.series) }, signal);
    this.element = card({ title: plot.title }, this.#legend,
      h("div", { class: "plot" }, this.#chart.element, this.#empty));
    this.element.dataset.chart = plot.title;
  }

  /** @param {History} history @param {v1.HistorySample[]} samples */
  show(history, samples) {
    const { series, format, quantiles, links } = this.#plot;
    const lines = Object.values(series).map((value) => history.points(samples, value));
    update(this.#legend, Object.keys(series).map((label, at) => {
      const { y = null, partial = false } = lines[at].at(-1) ?? {};
      const bound = partial && !quantiles ? "≥ " : "";
      return h("li", {}, h("span", { class: `swatch series-${at + 1}` }), `${label} `,
        y === null ? h("em", {}, "no data")
          : h("a", { href: links[label] }, h("strong", {}, `${bound}${format(y)}`)));
    }));
    const drawn = lines[0].some(({ y }) => y !== null);
    this.#chart.element.classList.toggle("blank", !drawn);
    update(this.#empty,
      !drawn && (samples.length ? "No acknowledgements in this range" : "No samples yet"));
    if (!drawn) return;
    const to = Number(samples.at(-1)?.at_ms);
    this.#chart.set(lines, Math.min(Number(samples[0].at_ms), to - history.intervalMs), to);
  }
}

export class HistoryCharts {
  ranges = h("div", { class: "ranges", role: "group", "aria-label": "Range of the recent statistics" });
  #note = region("history-note muted");
  #history = new History();
  #page;
  #panels;
  #grid;

  /** @param {import("../lib/page.js").Page} page */
  constructor(page) {
    this.#page = page;
    this.#panels = PLOTS.map((plot) => new Panel(plot, page.signal));
    this.#grid = h("div", { class: "charts", hidden: true },
      this.#panels.map((panel) => panel.element));
    this.element = h("div", { class: "stack" }, this.#note, this.#grid);
    page.poll(async (signal) => {
      try {
        await this.#history.load(signal);
        this.#show();
      } catch (error) {
        // The banner and the health already say that.
        if (!(error instanceof ApiError && error.code === "OFFLINE")) throw error;
      }
    }, POLL_MS);
  }

  #show() {
    const kept = this.#history.windowSeconds ?? 0;
    this.#grid.hidden = kept === 0;
    if (kept === 0) {
      return update(this.#note, "No recent statistics are kept: the option console.history is 0.");
    }
    const offered = [...RANGES.filter((seconds) => seconds < kept), kept];
    const range = offered.find((seconds) => String(seconds) === this.#page.params.get("range")) ??
      Math.min(HOUR, kept);
    update(this.ranges, offered.map((seconds) => h("button", {
      type: "button", class: "small", "aria-pressed": String(seconds === range),
      onclick: () => {
        this.#page.remember({ range: String(seconds) });
        this.#show();
      } }, duration(seconds))));

    const samples = this.#history.latest(range);
    for (const panel of this.#panels) panel.show(this.#history, samples);
    const lacking = [...new Set(samples.flatMap((sample) => sample.missing))].map(nodeName).sort();
    update(this.#note, lacking.length > 0 &&
      sentence(`Dashed stretches are partial: they lack the figures of ${lacking.join(", ")}.`));
  }
}
