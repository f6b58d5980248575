// What each node's replica of each Raft group is doing, from the placement and the nodes' reports.

/**
 * @typedef {"leader" | "follower" | "learner" | "lagging" | "stopped" | "down" | "unknown" |
 *           "planned" | "none"} State
 * @typedef {{node: v1.Node, state: State, behind: number, replica?: v1.Replica}} Cell
 * @typedef {{group: v1.Group, cells: Cell[], quorum: boolean}} Column one cell per node
 */

/** @type {Record<State, string>} */
export const STATE_NAMES = { leader: "Leader", follower: "Follower", learner: "Learner",
  lagging: "Lagging", stopped: "Stopped", down: "Node down", unknown: "Not reported",
  planned: "Planned", none: "No replica" };

const LAG_AFTER_MS = 1500;

export class Replicas {
  /** @type {Map<string, v1.Replica>} */
  #reported = new Map();
  /** The highest commit index of each group in the latest report. @type {Map<number, number>} */
  #committed = new Map();
  /**
   * The same of an earlier report. Nodes answer at different moments, so in a busy group one report
   * always has replicas that seem behind. Only a replica that has not reached this index lags.
   * @type {Map<number, number>}
   */
  #due = new Map();
  #receivedAt = 0;
  /** @type {v1.MissingNode[]} */
  missing = [];
  loaded = false;

  /** @param {v1.ReplicaListReply} reply @param {number} askedAt @param {number} receivedAt in ms */
  take({ replicas, missing }, askedAt, receivedAt) {
    if (askedAt - this.#receivedAt >= LAG_AFTER_MS) this.#due = this.#committed;
    this.#receivedAt = receivedAt;
    this.#reported = new Map(replicas.map((each) => [`${each.group_id}/${each.node}`, each]));
    this.#committed = new Map();
    for (const { group_id: id, committed } of replicas) {
      this.#committed.set(id, Math.max(this.#committed.get(id) ?? 0, Number(committed)));
    }
    this.missing = missing;
    this.loaded = true;
  }

  /** @param {v1.Node[]} nodes @param {v1.Group[]} groups @returns {Column[]} */
  columns(nodes, groups) {
    return groups.map((group) => {
      const cells = nodes.map((node) => this.#cell(group, node));
      const voting = cells.filter(({ node, state }) =>
        group.voters.includes(node.id) && state !== "down" && state !== "stopped");
      return { group, cells, quorum: 2 * voting.length > group.voters.length };
    });
  }

  /** @param {v1.Group} group @param {v1.Node} node @returns {Cell} */
  #cell(group, node) {
    const replica = node.running ? this.#reported.get(`${group.id}/${node.id}`) : undefined;
    if (!replica) return { node, state: unreported(group, node), behind: 0 };
    if (replica.role === "stopped") return { node, state: "stopped", behind: 0, replica };
    const applied = Number(replica.applied);
    const late = applied < (this.#due.get(group.id) ?? 0);
    const behind = late ? Math.max(1, (this.#committed.get(group.id) ?? 0) - applied) : 0;
    if (replica.role === "learner") return { node, state: "learner", behind, replica };
    // During a transfer both nodes, or neither, may report that they lead.
    if (group.leader === node.id) return { node, state: "leader", behind, replica };
    return { node, state: late ? "lagging" : "follower", behind, replica };
  }
}

/** @param {v1.Group} group @param {v1.Node} node @returns {State} */
function unreported({ voters, learners, wanted }, { id, running }) {
  if (!voters.includes(id) && !learners.includes(id)) {
    return wanted.includes(id) ? "planned" : "none";
  }
  if (!running) return "down";
  return learners.includes(id) ? "learner" : "unknown";
}
