// The replicas as a matrix of nodes by Raft groups, wrapped into bands that fit the width.

import { h, literal, sentence, update } from "../lib/dom.js";
import { bytes, count } from "../lib/format.js";
import { STATE_NAMES } from "./node_replicas.js";

/** @typedef {import("./node_replicas.js").Column} Column */
/** @typedef {import("./node_replicas.js").State} State */

const CELL_PX = { least: 14, labelled: 24, most: 36 };
const LABEL_EVERY = 4;
/** @type {State[]} */
const ALWAYS_IN_LEGEND = ["leader", "follower", "learner", "lagging", "stopped", "down"];
const HINT = "For a replica's details, point at its cell or use the arrow keys in the matrix.";

/** @param {number} value @param {number} length */
function clamp(value, length) {
  return Math.max(0, Math.min(length - 1, value));
}

/** Shards by number, the other groups by initial. @param {string} name @param {boolean} all */
function shortName(name, all) {
  const number = /^shard-(\d+)$/.exec(name)?.[1];
  if (number === undefined) return name.charAt(0).toUpperCase();
  return all || Number(number) % LABEL_EVERY === 0 ? number : "";
}

/** @param {number} entries */
export function entriesText(entries) {
  return `${count(entries)} ${entries === 1 ? "entry" : "entries"}`;
}

/** @param {Column} column @param {number} row */
function details({ group, cells, quorum }, row) {
  const { node, state, behind, replica } = cells[row];
  const leader = cells.find((cell) => cell.node.id === group.leader)?.node.name;
  const figures = [
    STATE_NAMES[state],
    behind > 0 && `${entriesText(behind)} behind`,
    state !== "leader" && (leader ? `led by ${leader}` : "no leader"),
    !quorum && "no quorum",
    ...(replica && state !== "stopped" ? [`term ${count(replica.term)}`,
      `committed ${count(replica.committed)}`, `applied ${count(replica.applied)}`,
      `log ${bytes(replica.log_bytes)}`] : [replica?.failure]),
  ];
  return [h("strong", {}, `${group.name} on `, literal(node.name)), ": ",
    sentence(figures.filter(Boolean).join(" · "))];
}

export class Matrix {
  #grid = h("div", { class: "matrix", role: "grid", tabindex: 0,
    "aria-label": "Replicas by node and Raft group" });
  #legend = h("ul", { class: "legend" });
  #details = h("p", { class: "matrix-details" });
  /** @type {Column[]} */
  #columns = [];
  /** @type {{column: number, row: number} | null} */
  #selected = null;
  #perBand = 1;
  #drawn = "";

  /** @param {AbortSignal} signal */
  constructor(signal) {
    this.element = h("div", { class: "stack", hidden: true },
      this.#legend, this.#grid, this.#details);
    this.#grid.onkeydown = (event) => this.#onKey(event);
    this.#grid.onpointermove = this.#grid.onpointerdown = ({ target }) => {
      const [, column, row] = (target instanceof Element && target.id.split("-")) || [];
      if (row) this.#select(Number(column), Number(row));
    };
    this.#grid.onfocus = () => this.#selected ?? this.#select(0, 0);
    // Drawing changes the height, which must not happen within the observer's own round.
    const resizes = new ResizeObserver(() => requestAnimationFrame(() => this.#draw()));
    resizes.observe(this.element);
    signal.addEventListener("abort", () => resizes.disconnect());
  }

  /** @param {Column[]} columns */
  show(columns) {
    this.#columns = columns[0]?.cells.length ? columns : [];
    this.element.hidden = this.#columns.length === 0;
    const states = new Set([...ALWAYS_IN_LEGEND,
      ...columns.flatMap(({ cells }) => cells.map(({ state }) => state))]);
    states.delete("none");
    update(this.#legend, [...states].map((state) =>
      h("li", {}, h("span", { class: `replica ${state}` }), STATE_NAMES[state])));
    this.#draw();
  }

  #draw() {
    const columns = this.#columns;
    if (columns.length === 0) return;
    const nodes = columns[0].cells.map(({ node }) => node);
    const width = this.#grid.clientWidth - 4;
    const label = Math.min(width / 3, 16 + 8 * Math.max(...nodes.map(({ name }) => name.length)));
    const fitting = Math.max(1, Math.floor((width - label) / CELL_PX.least));
    const bands = Math.ceil(columns.length / fitting);
    this.#perBand = Math.ceil(columns.length / bands);
    const size = Math.min(CELL_PX.most, Math.floor((width - label) / this.#perBand));

    // Thousands of cells are not rebuilt while only their indexes change.
    const picture = JSON.stringify([width, nodes.map(({ name }) => name),
      columns.map(({ cells }) => cells.map(({ state }) => state))]);
    if (picture !== this.#drawn) {
      this.#drawn = picture;
      this.#grid.style.setProperty("--label", `${label}px`);
      this.#grid.style.setProperty("--cell", `${size}px`);
      update(this.#grid, Array.from({ length: bands }, (_, band) =>
        this.#band(nodes, band * this.#perBand, size >= CELL_PX.labelled)));
    }
    if (this.#selected) this.#select(this.#selected.column, this.#selected.row);
    else update(this.#details, h("span", { class: "muted" }, HINT));
  }

  /** @param {v1.Node[]} nodes @param {number} first column @param {boolean} labelAll */
  #band(nodes, first, labelAll) {
    const columns = this.#columns.slice(first, first + this.#perBand);
    return h("div", { role: "rowgroup" },
      h("div", { class: "groups", "aria-hidden": "true" },
        columns.map(({ group }) => h("span", {}, shortName(group.name, labelAll)))),
      nodes.map((node, row) => h("div", { role: "row" },
        h("span", { role: "rowheader", title: node.name }, literal(node.name)),
        columns.map(({ group, cells }, at) => h("span", {
          role: "gridcell", id: `replica-${first + at}-${row}`,
          class: `replica ${cells[row].state}`,
          "aria-label": `${group.name} on ${node.name}: ${STATE_NAMES[cells[row].state]}` })))));
  }

  /** @param {number} toColumn @param {number} toRow */
  #select(toColumn, toRow) {
    const column = clamp(toColumn, this.#columns.length);
    const row = clamp(toRow, this.#columns[column].cells.length);
    this.#selected = { column, row };
    const id = `replica-${column}-${row}`;
    const cell = document.getElementById(id);
    this.#grid.querySelector("[aria-selected]")?.removeAttribute("aria-selected");
    cell?.setAttribute("aria-selected", "true");
    this.#grid.setAttribute("aria-activedescendant", id);
    update(this.#details, details(this.#columns[column], row));
    return cell;
  }

  /** @param {KeyboardEvent} event */
  #onKey(event) {
    const { column, row } = this.#selected ?? { column: 0, row: 0 };
    const lastRow = this.#columns[0].cells.length - 1;
    const [above, below] = [column - this.#perBand, column + this.#perBand];
    /** @type {Record<string, [number, number] | undefined>} */
    const moves = {
      ArrowLeft: [column - 1, row],
      ArrowRight: [column + 1, row],
      ArrowUp: row === 0 && above >= 0 ? [above, lastRow] : [column, row - 1],
      ArrowDown: row === lastRow && below < this.#columns.length ? [below, 0] : [column, row + 1],
      Home: [0, row],
      End: [Infinity, row],
    };
    const to = moves[event.key];
    if (!to || event.altKey || event.metaKey) return;
    event.preventDefault();
    this.#select(...to)?.scrollIntoView({ block: "nearest" });
  }
}
