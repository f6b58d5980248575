// One connector: its counters, partitions and definition.

import { call } from "../lib/api.js";
import { nodeName } from "../lib/cluster.js";
import { block, h, literal, update } from "../lib/dom.js";
import { bytes, count, dateTime, time } from "../lib/format.js";
import { href } from "../lib/page.js";
import { badge, card, facts, missingNotice, notice, region, stat, table } from "../lib/widgets.js";
import { muted } from "./client_parts.js";
import { editButton, pauseButton, removeButton, testButton } from "./connector_actions.js";
import { BrowseBox } from "./connector_browse.js";
import { historyFigures } from "./connector_history.js";
import { LETTERS_SHOWN, lettersCard, skipButton } from "./connector_letters.js";
import { BROWSED_KINDS, age, connectorState, isFailing, isHistory, kindName, lag, lastError,
  queueFigure, untrustedCertificates } from "./connector_parts.js";
import { TryBox } from "./connector_try.js";
import { HistoryView } from "./history_view.js";
import { ifFound, liveRegion } from "./live_region.js";

const REFRESH_MS = 5000;
const SATURATED_SECONDS = 60; // as for the problem connector_saturated
const TRIED_KINDS = ["republish", "postgres", "kafka", "http"];

/** @param {v1.Connector} connector @param {v1.ConnectorPartition[]} rows */
function notices(connector, rows) {
  const { state, source, last_error: error, last_error_at: at } = connector;
  const advice = (/** @type {string} */ alert) =>
    h("a", { href: href("runbook", { alert }) }, "What to do");
  const stopped = state === "stopped";
  const saturated = !connector.gateway &&
    rows.some((row) => Number(row.saturated_seconds) >= SATURATED_SECONDS);
  return [
    stopped && notice("critical", "No node runs this connector, or one of its partitions. ",
      advice("QuorateConnectorNotRunning")),
    isFailing(connector) && notice("critical", `Last error${at && ` at ${dateTime(at)}`}: `,
      literal(error), " ", !stopped && advice("QuorateConnectorRetrying")),
    saturated && notice("warning", "This connector cannot keep up although its remote system " +
      "takes messages. Replace it with one that has more partitions. ",
    advice("QuorateConnectorSaturated")),
    state === "running" && connector.points_bad > 0 && notice("warning",
      "This gateway cannot read some of its points. ", advice("QuorateGatewayPointsBad")),
    connector.points_late > 0 && notice("warning",
      "This gateway polls less often than its definition asks. ", advice("QuorateGatewayLate")),
    ["held", "quarantined"].includes(state) && notice("critical", `This connector is ${state}: `,
      literal(error), " ", advice("QuorateConnectorQuarantined")),
    state === "paused" && notice("info", "This connector is paused. Its queue goes on filling."),
    state === "withdrawn" && notice("warning",
      `The configuration file of ${source} does not define this connector any more, so it is ` +
      "paused and its queue goes on filling. Define it again, or remove it."),
  ];
}

/** @param {v1.Connector} connector @param {boolean} partial */
function figures(connector, partial) {
  const total = (/** @type {string} */ value) => `${partial ? "at least " : ""}${count(value)}`;
  return [
    h("div", { class: "stats" },
      stat("Lag", lag(connector), queueFigure(connector, connector.lag_bytes, bytes)),
      stat("Age", age(connector), "of the oldest message"),
      connector.kind === "republish"
        ? [stat("Inputs", total(connector.sent), "that gave outputs"),
          stat("Outputs", total(connector.outputs), "published")]
        : [stat("Sent", total(connector.sent), "to the remote system"),
          stat("Received", total(connector.received), "from the remote system")]),
    card({ title: "Counters" }, facts([
      ["Retries", total(connector.retries)],
      connector.gateway && ["Points", `${count(connector.points_good)} good, ` +
        `${count(connector.points_uncertain)} uncertain, ${count(connector.points_bad)} bad`],
      connector.gateway && ["Late cycles", total(connector.late_cycles)],
      ["Filtered out", total(connector.filtered)],
      ["Unreadable, taken as null", total(connector.unreadable)],
      ["Dead letters", total(connector.dead_letters)],
      ["Dropped", total(connector.dropped)],
      ["Dropped by the queue", queueFigure(connector, connector.queue_dropped, count)],
      connector.kind === "mqtt" && ["Remote sessions lost", total(connector.remote_sessions_lost)],
      connector.kind === "postgres" && ["Lost by the database", total(connector.remote_messages_lost)],
    ]), h("small", {}, "Each node counts from its start, and the queue from its creation.")),
  ];
}

/** @param {v1.Connector} connector */
function summary(connector) {
  const { target, nodes, allowed_nodes: allowed, source } = connector;
  return h("section", { class: "card" }, facts([
    ["State", connectorState(connector)],
    ["Kind", kindName(connector)],
    ["Runs on", nodes.map(nodeName).join(", ") || muted("no node")],
    ["May run on", allowed.length ? literal(allowed.join(", ")) : "All nodes"],
    ["Defined by", source ? `The configuration file of ${source}` : "The admin API"],
    !isHistory(connector) && ["Target", target ? literal(target) : muted("unknown")],
    connector.last_error !== "" && !isFailing(connector) && ["Last error", lastError(connector)],
  ]));
}

/** @param {string} name @param {v1.ConnectorPartition[]} rows */
function partitions(name, rows) {
  return card({ title: "Partitions" }, table({
    columns: [
      { title: "Queue", cell: ({ partition }) => h("a", { class: "nowrap",
        href: href("client", { id: `$connector/${name}/${partition}` }) },
      `Partition ${partition}`) },
      { title: "State", cell: connectorState },
      { title: "Node", optional: true, cell: ({ node }) => node > 0 && nodeName(node) },
      { title: "Lag", numeric: true, cell: lag },
      { title: "Size", numeric: true, optional: true, cell: (row) => (row.lag_known
        ? `${bytes(row.lag_bytes)} of ${bytes(row.queue_bytes_max)}` : muted("unknown")) },
      { title: "Age", numeric: true, optional: true, cell: age },
      { title: "Sent", numeric: true, optional: true, cell: (row) => count(row.sent) },
      { title: "Last error", optional: true, cell: lastError },
    ],
    rows, key: (row) => String(row.partition), empty: "It has no partitions." }));
}

/** @param {v1.ConnectorTestReply} reply */
function testResults({ results, missing }) {
  return card({ title: `Test at ${time(Date.now())}` }, missingNotice(missing), table({
    columns: [
      { title: "Node", cell: ({ node }) => node > 0 && nodeName(node) },
      { title: "Result", cell: ({ ok }) =>
        (ok ? badge("ok", "Passed") : badge("critical", "Failed")) },
      { title: "Detail", cell: ({ detail }) => literal(detail) },
    ],
    rows: results, key: ({ node, detail }) => `${node} ${detail}`, empty: "No node answered." }),
  untrustedCertificates(results));
}

/** @param {v1.Connector} connector */
function isInFile({ source, state }) {
  return source !== "" && state !== "withdrawn";
}

/** @param {string} name @param {string} after a dead letter @param {AbortSignal} signal */
async function load(name, after, signal) {
  const reply = await ifFound(call("Connectors/ConnectorShow", { name }, signal));
  const connector = reply?.connector;
  if (connector && isHistory(connector)) {
    const { histories } = await call("Histories/HistoryList", {}, signal);
    return { reply, page: null, after, history: histories.find((each) => each.name === name) };
  }
  if (connector && !connector.lag_known && Number(connector.dead_letters_kept) === 0) {
    return { reply, page: new Error("a queue has not reported."), after };
  }
  const page = !connector || Number(connector.dead_letters_kept) === 0 ? null
    : await call("Connectors/DeadLetterList", { name, after, limit: LETTERS_SHOWN }, signal)
      .catch((/** @type {Error} */ error) => error);
  return { reply, page, after };
}

/**
 * @param {v1.Connector} connector @param {v1.ConnectorShowReply} reply @param {Node} letters
 * @param {v1.HistoryInfo | undefined} history
 */
function detailsView(connector, reply, letters, history) {
  return [
    h("div", { class: "stack" }, missingNotice(reply.missing), notices(connector, reply.partitions)),
    summary(connector),
    isHistory(connector) ? historyFigures(history) : [
      ...figures(connector, reply.missing.length > 0),
      partitions(connector.name, reply.partitions),
      letters],
    card({ title: "Definition", actions: muted(`Revision ${connector.revision}`) },
      block(reply.definition),
      isInFile(connector) &&
        h("small", {}, "To change it, edit the nodes' configuration files and reload them.")),
  ];
}

/** The part with inputs. @param {string} name @param {string} kind @param {AbortSignal} signal */
function toolsOf(name, kind, signal) {
  if (kind === "history") {
    return [new HistoryView({ names: [name], topic: "", title: "Recorded messages" }, signal).element];
  }
  if (BROWSED_KINDS.includes(kind)) {
    return [card({ title: "Find points" }, new BrowseBox(() => ({ name, text: "" })).element)];
  }
  if (!TRIED_KINDS.includes(kind)) return [];
  return [card({ title: "Try a message" }, new TryBox(() => ({ name, text: "" })).element)];
}

/** @param {import("../lib/page.js").Page} page */
export function render(page) {
  const name = page.params.get("name") ?? "";
  const [buttons, tested, details] =
    [h("div", { class: "row" }), h("div", { class: "stack test-results" }), region()];
  const leave = () => {
    if (!page.signal.aborted) location.hash = href("connectors");
  };
  const tools = h("div", { class: "stack" });
  let kind = "";
  let after = "";
  const turn = (/** @type {string} */ to) => {
    after = to;
    live.refresh();
  };
  /** @type {ReturnType<typeof liveRegion>} */
  const live = liveRegion(page, { region: details, everyMs: REFRESH_MS,
    load: (signal) => load(name, after, signal),
    view: ({ reply, history, ...listed }) => {
      const connector = reply?.connector;
      if (kind !== (connector?.kind ?? "")) {
        kind = connector?.kind ?? "";
        tools.replaceChildren(...toolsOf(name, kind, page.signal));
      }
      const queues = kind !== "history";
      update(buttons, connector && connector.state !== "removing" && [
        queues && kind !== "republish" &&
          testButton(name, (result) => update(tested, testResults(result))),
        queues && connector.state !== "withdrawn" && pauseButton(connector, live.refresh),
        queues && Number(connector.lag) > 0 && skipButton(name, reply.partitions, live.refresh),
        !isInFile(connector) && editButton({ name, definition: reply.definition }, live.refresh),
        removeButton(connector, leave)]);
      return connector ? detailsView(connector, reply,
        lettersCard(connector, listed, { refresh: live.refresh, turn }), history)
        : notice("info", "There is no connector with this name.");
    } });
  page.show({ title: name ? literal(name) : "Connector", actions: buttons,
    lead: h("a", { href: href("connectors") }, "All connectors") }, tested, details, tools);
}
