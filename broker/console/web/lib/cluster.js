// The latest overview of the cluster, which all pages share.

/** @type {v1.OverviewReply | null} */
let latest = null;
let stale = false;
const changes = new EventTarget();

/** @param {v1.OverviewReply | null} overview null: the node does not answer */
export function setOverview(overview) {
  latest = overview ?? latest;
  stale = overview === null;
  changes.dispatchEvent(new Event("change"));
}

/**
 * Calls `show` with the present overview and each later one. `stale`: it could not be renewed.
 * @param {(overview: v1.OverviewReply, stale: boolean) => void} show
 * @param {AbortSignal} signal
 */
export function watchOverview(show, signal) {
  changes.addEventListener("change", () => latest && show(latest, stale), { signal });
  if (latest) show(latest, stale);
}

/** @param {number} id */
export function nodeName(id) {
  return latest?.nodes.find((each) => each.node?.id === id)?.node?.name ?? `node ${id}`;
}

/**
 * A sentence of the server with a name for the ID in each "node 3".
 * @param {string} text
 */
export function withNodeNames(text) {
  return text.replace(/\bnode (\d+)(?=[ :,;)]|$)/g, (words, id) => {
    const name = nodeName(Number(id));
    return name === words ? words : `node ${name}`;
  });
}

/** The members that did not answer for the latest overview. */
export function silentNodes() {
  return latest?.missing ?? [];
}
