// Nodes and shards: a card per node, who leads and who lags, and the nodes that have left.

import { call } from "../lib/api.js";
import { watchOverview } from "../lib/cluster.js";
import { h, literal, update } from "../lib/dom.js";
import { badge, card, missingNotice, notice, region, table } from "../lib/widgets.js";
import { nodeActions } from "./node_actions.js";
import { nodeCard } from "./node_card.js";
import { findings } from "./node_findings.js";
import { Matrix } from "./node_matrix.js";
import { Replicas } from "./node_replicas.js";

const PLACEMENT_EVERY_MS = 2000;
const REPLICAS_EVERY_MS = 3000;
const REMOVED_SHOWN = 20;

class NodesPage {
  #cards = region("node-cards");
  #notices = h("div", { class: "stack" });
  #missing = region();
  #findings = region("stack findings");
  #removed = h("div", { class: "stack removed" });
  #replicas = new Replicas();
  /** @type {{nodes: v1.Node[], groups: v1.Group[]} | null} */
  #placement = null;
  /** @type {v1.OverviewReply | null} */
  #overview = null;
  #matrix;
  #chosen;
  #scrolled = false;
  #refresh;

  /** @param {import("../lib/page.js").Page} page */
  constructor(page) {
    this.#matrix = new Matrix(page.signal);
    this.#chosen = Number(page.params.get("node"));
    const body = h("div", { class: "stack" }, this.#notices, this.#cards, this.#removed,
      card({ title: "Leaders and replicas", actions: h("small", {},
        "One column per Raft group: M is meta, W is wildcards, numbers are shards") },
      this.#missing, this.#matrix.element),
      card({ title: "Groups that need attention" }, this.#findings));
    page.show({ title: "Nodes and shards" }, body);

    // Apart from the replicas, whose list waits for nodes that hang.
    this.#refresh = page.poll(async (signal) => {
      const [{ nodes }, { groups }] = await Promise.all(
        [call("Admin/NodeList", {}, signal), call("Admin/GroupList", {}, signal)]);
      this.#placement = { nodes, groups };
      this.#showNodes();
      this.#showReplicas();
    }, PLACEMENT_EVERY_MS);
    page.poll(async (signal) => {
      const askedAt = performance.now();
      this.#replicas.take(await call("Nodes/ReplicaList", {}, signal), askedAt, performance.now());
      this.#showReplicas();
    }, REPLICAS_EVERY_MS);
    watchOverview((overview, stale) => {
      this.#overview = overview;
      body.classList.toggle("outdated", stale);
      this.#showNodes();
    }, page.signal);
  }

  /** @param {v1.Node} node @returns {import("./node_actions.js").Target} */
  #target(node) {
    // A name that several records have, or that looks like an ID, could mean another node.
    const ambiguous = /^\d+$/.test(node.name) ||
      this.#placement?.nodes.some(({ id, name }) => name === node.name && id !== node.id);
    return { node, own: this.#overview?.nodes.find((each) => each.node?.id === node.id),
      operand: ambiguous ? String(node.id) : node.name,
      self: node.id === this.#overview?.answered_by, changed: this.#refresh };
  }

  #showNodes() {
    const overview = this.#overview;
    if (!this.#placement || !overview) return;
    const { nodes } = this.#placement;
    update(this.#notices, nodes.some(({ stale }) => stale) && notice("warning",
      "The node that serves this console has no contact with the leader of the meta group. " +
      "Members and placement may have changed, and actions will fail until it has."));
    update(this.#cards, nodes.filter(({ state }) => state !== "gone").map((node) =>
      nodeCard(this.#target(node), { overview, chosen: node.id === this.#chosen })));
    const gone = nodes.filter(({ state }) => state === "gone");
    update(this.#removed, gone.length > 0 && this.#removedCard(gone));
    if (!this.#scrolled) this.#cards.querySelector(".chosen")?.scrollIntoView({ block: "nearest" });
    this.#scrolled = true;
  }

  /** @param {v1.Node[]} gone */
  #removedCard(gone) {
    const cut = gone.length > REMOVED_SHOWN ? ` (the last ${REMOVED_SHOWN} of ${gone.length})` : "";
    return card({ title: `Removed nodes${cut}` }, table({
      rows: gone.slice(-REMOVED_SHOWN),
      key: ({ id }) => String(id),
      empty: "",
      columns: [
        { title: "Node", cell: ({ name }) => literal(name) },
        { title: "ID", optional: true, cell: ({ id }) => id },
        { title: "State", cell: () => badge("neutral", "Has left") },
        { title: "Note", optional: true, cell: ({ note }) => literal(note) },
        { title: "Record", numeric: true, cell: (node) => nodeActions(this.#target(node)) },
      ],
    }));
  }

  #showReplicas() {
    if (!this.#placement || !this.#replicas.loaded) return;
    const members = this.#placement.nodes.filter(({ state }) => state !== "gone");
    const columns = this.#replicas.columns(members, this.#placement.groups);
    update(this.#missing, missingNotice(this.#replicas.missing));
    this.#matrix.show(columns);
    update(this.#findings, columns.length > 0 ? findings(columns)
      : h("p", { class: "empty" }, "The cluster has not formed yet."));
  }
}

/** @param {import("../lib/page.js").Page} page */
export function render(page) {
  new NodesPage(page);
}
