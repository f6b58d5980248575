// One message: its figures, and its payload or Sparkplug metrics.

import { block, h, literal } from "../lib/dom.js";
import { bytes, count, plural, shortened } from "../lib/format.js";
import { facts, notice, table } from "../lib/widgets.js";
import { decode, metricName } from "./topic_payload.js";

const METRICS_MAX = 500;

/** @param {v1.SparkplugMetric} metric */
function metricValue({ value, too_large: tooLarge, historical }) {
  if (!value) return h("span", { class: "muted" }, tooLarge ? "too large" : "none");
  return [h("span", { class: "mono" }, literal(shortened(value, 1000))),
    historical && h("small", {}, " (historical)")];
}

/** @param {v1.TopicValue} value */
function metricsView({ metrics, metrics_omitted: omitted }) {
  const rest = Number(omitted) + Math.max(0, metrics.length - METRICS_MAX);
  return [h("div", { class: "metrics", tabindex: 0 }, table({
    columns: [
      { title: "Metric", cell: ({ metric }) => literal(shortened(metricName(metric), 300)) },
      { title: "Value", cell: ({ metric }) => metricValue(metric) },
      { title: "Type", cell: ({ metric }) => metric.datatype },
      { title: "Alias", numeric: true, optional: true,
        cell: ({ metric }) => metric.aliased && metric.alias },
    ],
    rows: metrics.slice(0, METRICS_MAX).map((metric, at) => ({ metric, at })),
    key: ({ at }) => String(at),
    empty: "No metrics.",
  })),
  rest > 0 && h("p", { class: "muted" }, `Not shown: ${plural(rest, "more metric")}.`),
  metrics.some((metric) => !metric.name && metric.aliased) && h("p", { class: "muted" },
    "No known birth names some aliases. With sparkplug.aware, the broker keeps births.")];
}

/**
 * @param {v1.TopicValue} value without a preview, only its figures are shown
 * @param {([string, import("../lib/dom.js").Content] | false)[]} more figures
 * @param {string} [whenCut] how to see more of the payload
 */
export function valueView(value, more, whenCut = "") {
  const decoded = value.preview && !value.sparkplug ? decode(value) : null;
  const format = value.sparkplug ? "Sparkplug B" : decoded?.kind;
  return [
    facts([["QoS", value.qos], ["Size", bytes(value.bytes)],
      format !== undefined && ["Format", format], ...more]),
    value.problem !== "" && notice("warning", `Not decoded as Sparkplug: ${value.problem}.`),
    ...(value.sparkplug ? metricsView(value) : []),
    decoded && block(decoded.text),
    decoded !== null && decoded.bytes < Number(value.bytes) && h("p", { class: "muted" },
      `Cut: the first ${count(decoded.bytes)} of ${count(value.bytes)} bytes. ${whenCut}`),
  ];
}
