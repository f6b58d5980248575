// How a node's state and figures are shown, on the overview and on the nodes page.

import { h } from "../lib/dom.js";
import { bytes, count, duration } from "../lib/format.js";
import { href } from "../lib/page.js";
import { badge } from "../lib/widgets.js";

const UNKNOWN = "–";

/** @param {string} alert the heading of a section */
export function runbookLink(alert) {
  return h("a", { class: "nowrap", href: href("runbook", { alert }) }, "What to do");
}

/**
 * Whether it is known to lead and serve nothing.
 * @param {v1.Node} node
 * @param {v1.NodeOverview} [own]
 */
export function isDrained(node, own) {
  return node.leads === 0 &&
    (node.running ? Boolean(own?.answered) && Number(own?.clients) === 0 : !node.unreachable);
}

/** @param {v1.Node} node @param {v1.NodeOverview} [own] */
export function stateBadges(node, own) {
  const badges = [];
  if (node.replaced_by) badges.push(badge("neutral", "Replaced"));
  else if (node.unreachable) badges.push(badge("critical", "Unreachable"));
  else if (!node.running) badges.push(badge("critical", "Down"));
  else if (!own) badges.push(badge("neutral", "Running"));
  else if (!own.answered) badges.push(badge("warning", "No answer"));
  else if (node.state === "active") {
    badges.push(own.not_ready ? badge("warning", "Not ready") : badge("ok", "Serving"));
  }
  if (node.state === "leaving") badges.push(badge("info", "Leaving"));
  if (node.state === "draining") {
    badges.push(badge("info", isDrained(node, own) ? "Drained" : "Draining"));
  }
  return h("span", { class: "row" }, badges);
}

/** What the node itself reports; dashes without an answer. @param {v1.NodeOverview} [own] */
export function ownFigures(own) {
  if (!own?.answered) {
    return { version: UNKNOWN, uptime: UNKNOWN, clients: UNKNOWN, memory: UNKNOWN, disk: UNKNOWN };
  }
  const size = Number(own.disk_bytes);
  return {
    version: own.version,
    uptime: duration(own.uptime_seconds),
    clients: count(own.clients),
    memory: bytes(own.memory_bytes),
    disk: size ? `${count(100 * Number(own.disk_used_bytes) / size)} % of ${bytes(size)}` : UNKNOWN,
  };
}
