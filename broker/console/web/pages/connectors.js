// All connectors, with their lag and last error.

import { call } from "../lib/api.js";
import { nodeName } from "../lib/cluster.js";
import { commandLine, quoratectl } from "../lib/command.js";
import { block, h, literal } from "../lib/dom.js";
import { href } from "../lib/page.js";
import { card, missingNotice, region, table } from "../lib/widgets.js";
import { editButton } from "./connector_actions.js";
import { EXAMPLE } from "./connector_examples.js";
import { age, connectorState, kindName, lag, lastError } from "./connector_parts.js";
import { liveRegion } from "./live_region.js";

const REFRESH_MS = 5000;

/** @type {import("../lib/widgets.js").Column<v1.Connector>[]} */
const COLUMNS = [
  { title: "Name", cell: ({ name }) =>
    h("a", { class: "connector-name", href: href("connector", { name }) }, literal(name)) },
  { title: "Kind", optional: true, cell: kindName },
  { title: "Target", optional: true, cell: ({ target }) =>
    h("span", { class: "connector-target" }, literal(target)) },
  { title: "State", cell: connectorState },
  { title: "Nodes", optional: true, cell: ({ nodes }) => nodes.map(nodeName).join(", ") },
  { title: "Lag", numeric: true, cell: lag },
  { title: "Age", numeric: true, cell: age },
  { title: "Last error", optional: true, cell: lastError },
];

function introduction() {
  return card({ title: "No connectors yet" },
    h("p", {}, "A connector sends messages to another MQTT broker, PostgreSQL, Kafka or a " +
      "webhook, or reads Modbus, OPC UA and BACnet devices. A rule reshapes messages, and a " +
      "history records them. This definition posts alarms to a webhook:"),
    block(EXAMPLE),
    h("p", {}, "Choose Add connector to adapt it, or save it in a file and run:"),
    commandLine(quoratectl("connector put", ["connectors.yaml"])));
}

/** @param {v1.ConnectorListReply} reply */
function listView({ connectors, missing }) {
  if (connectors.length === 0) return introduction();
  return [missingNotice(missing),
    h("section", { class: "card", "data-key": "list" },
      table({ columns: COLUMNS, rows: connectors, key: ({ name }) => name, empty: "" })),
    h("p", { class: "muted" },
      "Lag is the number of queued messages, and age is that of the oldest one.")];
}

/** @param {import("../lib/page.js").Page} page */
export function render(page) {
  const list = region();
  const { refresh } = liveRegion(page, { region: list, everyMs: REFRESH_MS, view: listView,
    load: (signal) => call("Connectors/ConnectorList", {}, signal) });
  page.show({ title: "Connectors", lead: "Bridges, sinks, gateways, rules and histories.",
    actions: editButton(null, refresh) }, list);
}
