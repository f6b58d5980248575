// The topics that the page knows: pages of retained topics, merged with live values.

import { call, hasRole, messageOf } from "../lib/api.js";

export const PAGE_SIZE = 100;
const PAGE_SIZE_MAX = 500;
// The last node of a deeper topic has all of its remaining levels as its name.
const DEPTH_MAX = 64;
// Above this weight, about 45,000 nodes with short names, the oldest live topics are forgotten.
const WEIGHT_MAX = 12_000_000;
const WEIGHT_AFTER_EVICTION = 0.9 * WEIGHT_MAX;
const NODE_WEIGHT = 250;
const LEVELS_PER_REFRESH = 4;
const REREAD_EVERY_MS = 60_000;
const QUIET_MS = 2000;

export class TopicNode {
  /** @type {Map<string, TopicNode>} */
  children = new Map();
  /** @type {TopicNode[] | null} */
  #sorted = null;
  /** @type {v1.TopicValue | undefined} */
  retained;
  /** @type {v1.TopicValue | undefined} */
  certificate;
  /** @type {v1.TopicValue | undefined} */
  live;
  liveAt = 0;
  /** The retained message has changed unseen: by a will, or while the watch was interrupted. */
  retainedIsNewer = false;
  /** Seen on this topic, and in its whole subtree. */
  messages = 0;
  total = 0;
  /** The server has listed retained topics below it. */
  hasRetainedBelow = false;
  depth = 0;
  expanded = false;
  /** How many children the tree shows. */
  shown = PAGE_SIZE;
  /** Its retained children: `last` is the last name that was listed. */
  level = { loadedAt: 0, payloadsAt: 0, count: 0, next: "", last: "", error: "",
    loads: Promise.resolve(), missing: /** @type {v1.MissingPart[]} */ ([]) };

  /** @param {TopicNode | null} parent @param {string} name */
  constructor(parent, name) {
    this.parent = parent;
    this.name = name;
    if (parent) this.depth = parent.depth + 1;
    /** @type {string} */
    this.topic = parent ? parent.prefix + name : "";
  }

  /** What all topics below it start with. @returns {string} */
  get prefix() {
    return this.parent ? `${this.topic}/` : "";
  }

  get hasChildren() {
    return this.children.size > 0 || (this.hasRetainedBelow && this.depth < DEPTH_MAX);
  }

  /** The latest value that is known. */
  get value() {
    // On a busy topic, a listing may merely be ahead of the watch.
    if (this.retainedIsNewer && Date.now() - this.liveAt > QUIET_MS) return this.retained;
    return this.live ?? this.retained ?? this.certificate;
  }

  get sortedChildren() {
    this.#sorted ??= [...this.children.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
    return this.#sorted;
  }

  /** Itself and its ancestors, without the root. @returns {TopicNode[]} */
  get path() {
    return this.parent ? [...this.parent.path, this] : [];
  }

  /** @param {string} name @param {TopicNode | null} child null removes it */
  setChild(name, child) {
    if (child) this.children.set(name, child);
    else this.children.delete(name);
    this.#sorted = null;
  }
}

/** A listing without payloads keeps the known one, if that can still be right.
 * @param {v1.TopicValue | undefined} known @param {v1.TopicValue | undefined} listed */
function merged(known, listed) {
  if (!known || !listed || listed.preview || known.bytes !== listed.bytes) return listed;
  return { ...known, qos: listed.qos, seconds_left: listed.seconds_left };
}

export class TopicStore {
  root = new TopicNode(null, "");
  /** @type {TopicNode | null} */
  selected = null;
  /** Those with a live value, the oldest first. @type {Set<TopicNode>} */
  liveNodes = new Set();
  /** Live topics were forgotten for lack of room. */
  evicted = false;
  /** When the watch resumed last: what was read before may be out of date. */
  resumedAt = 0;
  #weight = 0;
  #rereadAt = 0;

  /** @param {() => void} changed @param {AbortSignal} signal */
  constructor(changed, signal) {
    this.changed = changed;
    this.signal = signal;
    this.root.expanded = true;
  }

  /** Adds the nodes that are not there yet. @param {string} topic */
  node(topic) {
    const names = topic.split("/", DEPTH_MAX);
    let node = this.root;
    for (const level of names) {
      const name = node.depth === DEPTH_MAX - 1 ? topic.slice(node.prefix.length) : level;
      let child = node.children.get(name);
      if (!child) {
        child = new TopicNode(node, name);
        node.setChild(name, child);
        this.#weight += NODE_WEIGHT + name.length;
      }
      node = child;
    }
    return node;
  }

  /** Like node(), but makes room first if the store is full. @param {string} topic */
  liveNode(topic) {
    if (this.#weight >= WEIGHT_MAX) {
      this.evicted = true;
      for (const node of this.liveNodes) {
        if (this.#weight <= WEIGHT_AFTER_EVICTION) break;
        this.forgetLive(node);
      }
    }
    return this.node(topic);
  }

  /** Drops a live value and its count, unless the topic is selected. @param {TopicNode} node */
  forgetLive(node) {
    if (node === this.selected) return;
    this.count(node, -node.messages);
    node.live = undefined;
    this.liveNodes.delete(node);
    for (const each of node.path.reverse()) this.#prune(each);
  }

  /** @param {TopicNode} node @param {v1.TopicValue} value */
  setLive(node, value) {
    Object.assign(node, { live: value, liveAt: Date.now(), retainedIsNewer: false });
    this.liveNodes.delete(node);
    this.liveNodes.add(node);
  }

  /** @param {TopicNode} node @param {number} messages */
  count(node, messages) {
    node.messages += messages;
    for (const each of node.path) each.total += messages;
  }

  /** @param {TopicNode} node @param {v1.TopicValue | undefined} value */
  setRetained(node, value) {
    const { retained: known, live, liveAt } = node;
    if (known && value && live) {
      const resized = value.bytes !== known.bytes && value.bytes !== live.bytes;
      const changed = known.preview && value.preview && value.preview !== known.preview;
      if (resized || (changed && liveAt < this.resumedAt)) node.retainedIsNewer = true;
    }
    node.retained = merged(known, value);
    if (!value) node.retainedIsNewer = false;
  }

  /** Selects a topic and opens the levels above it. @param {string} topic */
  select(topic) {
    const before = this.selected;
    const node = (this.selected = this.node(topic));
    for (const each of before?.path.reverse() ?? []) this.#prune(each);
    for (const each of node.path.slice(0, -1)) this.expand(each, true);
    return node;
  }

  /** @param {TopicNode} node @param {boolean} expanded */
  expand(node, expanded) {
    const opens = expanded && !node.expanded;
    node.expanded = expanded;
    if (opens) this.load(node, false, true);
    this.changed();
  }

  /** @param {TopicNode} node */
  showMore(node) {
    const { level } = node;
    if (!level.error) node.shown += PAGE_SIZE;
    if (level.next || level.error) this.load(node, level.next !== "", true);
    this.changed();
  }

  /** Lists some of the open levels again, those first that have waited longest. */
  async refresh() {
    const open = [this.root];
    for (const node of open) open.push(...node.sortedChildren.filter((each) => each.expanded));
    open.sort((a, b) => a.level.loadedAt - b.level.loadedAt);
    await Promise.all(open.slice(0, LEVELS_PER_REFRESH)
      .map((node) => this.load(node, false, this.#needsPayloads(node))));
  }

  /** Reading payloads is audited, so it is seldom repeated. @param {TopicNode} node */
  #needsPayloads({ level, sortedChildren }) {
    if (level.error) return false;
    if (level.payloadsAt <= this.resumedAt) return true;
    if (Date.now() - this.#rereadAt < REREAD_EVERY_MS) return false;
    const lacking = sortedChildren.some(({ value }) => Number(value?.bytes) && !value?.preview);
    if (lacking) this.#rereadAt = Date.now();
    return lacking;
  }

  /** @param {TopicNode} node @param {boolean} more the next page @param {boolean} payloads */
  load(node, more, payloads) {
    // One after the other, since each page continues the one before.
    return (node.level.loads = node.level.loads.then(() => this.#list(node, more, payloads)));
  }

  /** @param {TopicNode} node @param {boolean} more @param {boolean} payloads */
  async #list(node, more, payloads) {
    const { level } = node;
    if (more && !level.next) return;
    const limit = more ? PAGE_SIZE : Math.min(PAGE_SIZE_MAX, Math.max(PAGE_SIZE, level.count));
    try {
      const reply = await call("Shards/TopicTree", { prefix: node.prefix, limit,
        after: more ? level.next : "", payloads: payloads && hasRole("inspect") }, this.signal);
      this.#addPage(node, reply, more);
      Object.assign(level, { error: "", missing: reply.missing });
      if (payloads && !more) level.payloadsAt = Date.now();
    } catch (error) {
      level.error = messageOf(error);
    }
    level.loadedAt = Date.now();
    this.changed();
  }

  /** @param {TopicNode} parent @param {v1.TopicTreeReply} reply @param {boolean} more */
  #addPage(parent, { entries, next, missing }, more) {
    const { level } = parent;
    const last = entries.at(-1)?.name ?? "";
    for (const entry of entries) {
      const node = this.node(entry.topic);
      this.setRetained(node, entry.retained);
      node.certificate = merged(node.certificate, entry.certificate);
      node.hasRetainedBelow = entry.has_children;
    }
    if (!more && missing.length === 0) {
      const listed = new Set(entries.map((entry) => entry.name));
      for (const node of parent.sortedChildren) {
        if (!listed.has(node.name) && (!next || node.name < last)) this.#forgetRetained(node);
      }
    }
    if (more || !next || last >= level.last) {
      Object.assign(level, { next, last, count: (more ? level.count : 0) + entries.length });
    }
  }

  /** @param {TopicNode} node */
  #forgetRetained(node) {
    for (const child of node.sortedChildren) this.#forgetRetained(child);
    // The detail view reads the selected topic's own message.
    if (node !== this.selected) this.setRetained(node, undefined);
    Object.assign(node, { certificate: undefined, hasRetainedBelow: false });
    this.#prune(node);
  }

  /** Removes a node that stands for nothing. @param {TopicNode} node */
  #prune(node) {
    if (node.value || node.hasChildren || node === this.selected) return;
    if (node.parent?.children.get(node.name) !== node) return;
    node.parent.setChild(node.name, null);
    this.#weight -= NODE_WEIGHT + node.name.length;
  }
}
