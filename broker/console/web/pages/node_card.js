// One node: its state, its figures, the progress of a drain or removal, and its actions.

import { nodeName } from "../lib/cluster.js";
import { h, literal, sentence } from "../lib/dom.js";
import { count, plural } from "../lib/format.js";
import { facts, notice } from "../lib/widgets.js";
import { nodeActions } from "./node_actions.js";
import { isDrained, ownFigures, runbookLink, stateBadges } from "./node_state.js";

/** @typedef {import("./node_actions.js").Target} Target */

/**
 * The cluster reports only what is left, so the tab remembers how much there was to begin with.
 * @param {Target} target
 */
function progress({ node, own }) {
  const key = `node-load-${node.id}`;
  const clients = own?.answered ? Number(own.clients) : 0;
  const [held, served] = [node.replicas, node.leads + clients];
  const before = node.state === "active" ? [] : JSON.parse(sessionStorage.getItem(key) ?? "[]");
  const most = [Math.max(held, before[0] ?? 0), Math.max(served, before[1] ?? 0)];
  sessionStorage.setItem(key, JSON.stringify(most));
  if (node.state === "active") return null;

  const leaving = node.state === "leaving";
  if (!leaving && isDrained(node, own)) {
    return notice("info", "Drained: it leads no groups and has no clients.");
  }
  const [total, left] = leaving ? [most[0] + most[1], held + served] : [most[1], served];
  const parts = [leaving && plural(held, "replica"), plural(node.leads, "lead"),
    own?.answered && plural(clients, "client")].filter(Boolean);
  return h("label", { class: "node-progress" },
    `${leaving ? "Leaving" : "Draining"}: ${parts.join(", ")} left`,
    h("progress", { max: Math.max(1, total), value: total - left }));
}

/** @param {Target} target @param {string | undefined} silence why the node did not answer */
function trouble({ node, own }, silence) {
  if (node.replaced_by) {
    return notice("neutral", `Replaced by ${nodeName(node.replaced_by)} (ID ${node.replaced_by}).`);
  }
  if (!node.running) {
    return node.state !== "leaving" && notice("critical", node.unreachable
      ? "The node that serves this console cannot reach it. " : "This node is not running. ",
    runbookLink("QuorateNodeDown"));
  }
  if (own && !own.answered) return notice("warning", `No answer${silence ? `: ${silence}` : ""}.`);
  return own?.not_ready && node.state === "active" &&
    notice("warning", `Not ready: ${own.not_ready}. `, runbookLink("QuorateNodeNotReady"));
}

/**
 * @param {Target} target
 * @param {{overview: v1.OverviewReply, chosen: boolean}} context `chosen`: a link led to this node
 */
export function nodeCard(target, { overview, chosen }) {
  const { node, own, self } = target;
  const figures = ownFigures(node.running ? own : undefined);
  const classes = ["card node", !node.running && "lost", chosen && "chosen"].filter(Boolean);
  const about = [`ID ${node.id}`, node.address, node.zone && `zone ${node.zone}`].filter(Boolean);
  return h("section", { class: classes.join(" "), "data-key": node.id, "data-node": node.name },
    h("div", {}, h("header", {}, h("h2", {}, literal(node.name)), stateBadges(node, own)),
      h("small", {}, sentence(about.join(" · ")))),
    facts([["Clients", figures.clients], ["Leads", count(node.leads)],
      ["Replicas", count(node.replicas)], ["Memory", figures.memory], ["Uptime", figures.uptime],
      ["Version", figures.version], ["Disk", [figures.disk,
        node.running && own?.answered && h("progress", { "aria-label": "Disk used",
          max: own.disk_bytes, value: own.disk_used_bytes })]]]),
    trouble(target, overview.missing.find((each) => each.node === node.id)?.why),
    progress(target),
    node.note && h("p", {}, h("span", { class: "muted" }, "Note: "), literal(node.note)),
    overview.standalone
      ? h("p", { class: "muted" }, "This node is standalone, so it cannot be drained or removed. " +
        "To add nodes, set cluster.listen; docs/cluster.md in the manual has the steps.")
      : h("footer", { class: "row actions" }, nodeActions(target),
        self && h("small", {}, "serves this console")));
}
