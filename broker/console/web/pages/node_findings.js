// The Raft groups that need attention, with one row for all groups that have the same trouble.

import { h, sentence } from "../lib/dom.js";
import { count, plural } from "../lib/format.js";
import { badge, table } from "../lib/widgets.js";
import { entriesText } from "./node_matrix.js";
import { runbookLink } from "./node_state.js";

/** @typedef {import("./node_replicas.js").Column} Column */
/** @typedef {{tone: import("../lib/widgets.js").Tone, label: string, alert: string}} Kind */
/** @typedef {{kind: Kind, text: string, behind?: number}} Finding */

const NAMES_SHOWN = 6;
const ROWS_SHOWN = 30;
/** The worst first. @satisfies {Record<string, Kind>} */
const KINDS = {
  quorum: { tone: "critical", label: "No quorum", alert: "QuorateShardsWithoutLeader" },
  leader: { tone: "critical", label: "No leader", alert: "QuorateShardsWithoutLeader" },
  stopped: { tone: "critical", label: "Stopped", alert: "QuorateReplicaStopped" },
  down: { tone: "warning", label: "Node down", alert: "QuorateNodeDown" },
  few: { tone: "warning", label: "Too few", alert: "QuorateReplicasMissing" },
  lagging: { tone: "warning", label: "Lagging", alert: "QuorateFollowersBehind" },
  moving: { tone: "info", label: "Moving", alert: "" },
};

/** @param {Column} column @returns {Generator<Finding>} */
function* findingsOf({ group, cells, quorum }) {
  if (!quorum) yield { kind: KINDS.quorum, text: "No majority of the replicas is reachable" };
  else if (!group.leader) yield { kind: KINDS.leader, text: "No leader is known" };
  if (group.moving) yield { kind: KINDS.moving, text: "Replicas are moving between nodes" };
  else if (group.voters.length < group.voters_wanted) {
    yield { kind: KINDS.few,
      text: `${group.voters.length} of ${group.voters_wanted} replicas exist` };
  }
  for (const { node: { name }, state, behind, replica } of cells) {
    if (state === "down") yield { kind: KINDS.down, text: `The replica on ${name} is unavailable` };
    if (state === "stopped") yield { kind: KINDS.stopped, text: `On ${name}: ${replica?.failure}` };
    if (behind > 0) yield { kind: KINDS.lagging, text: `The replica on ${name} is behind`, behind };
  }
}

/** @param {string[]} groups @param {number} total */
function groupList(groups, total) {
  if (groups.length === total) return `all ${count(total)}`;
  const more = groups.length - NAMES_SHOWN;
  return groups.slice(0, NAMES_SHOWN).join(", ") + (more > 0 ? ` and ${count(more)} more` : "");
}

/** @param {Column[]} columns */
export function findings(columns) {
  /** @type {Map<string, Required<Finding> & {groups: string[]}>} */
  const byText = new Map();
  for (const column of columns) {
    for (const { kind, text, behind = 0 } of findingsOf(column)) {
      const row = byText.get(text) ?? { kind, text, behind, groups: [] };
      row.behind = Math.max(row.behind, behind);
      row.groups.push(column.group.name);
      byText.set(text, row);
    }
  }
  /** @type {Kind[]} */
  const order = Object.values(KINDS);
  const rows = [...byText.values()].sort((a, b) => order.indexOf(a.kind) - order.indexOf(b.kind));
  const silent = columns.some(({ cells }) => cells.some(({ state }) => state === "unknown"));
  return [table({
    rows: rows.slice(0, ROWS_SHOWN),
    key: ({ text }) => text,
    empty: `All ${plural(columns.length, "Raft group")} have a leader, and no replica ` +
      `${silent ? "that answered " : ""}lags.`,
    columns: [
      { title: "State", cell: ({ kind }) => badge(kind.tone, kind.label) },
      { title: "Finding", cell: ({ kind, text, behind }) => [
        sentence(`${text}${behind ? ` by up to ${entriesText(behind)}` : ""}. `),
        kind.alert && runbookLink(kind.alert)] },
      { title: "Groups", cell: ({ groups }) => groupList(groups, columns.length) },
    ],
  }), rows.length > ROWS_SHOWN &&
    h("p", { class: "muted" }, `${plural(rows.length - ROWS_SHOWN, "more finding")} not shown.`)];
}
