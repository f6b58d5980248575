// Feeds live values into the store, and says how complete they are.

import { hasRole } from "../lib/api.js";
import { h, literal, update } from "../lib/dom.js";
import { plural } from "../lib/format.js";
import { badge, missingNotice, notice } from "../lib/widgets.js";
import { LiveSamples } from "./topic_samples.js";
import { isCut } from "./topic_payload.js";
import { Watch } from "./topic_watch.js";

/** @typedef {import("./topic_store.js").TopicNode} TopicNode */

const SAMPLED_SHOWN_MS = 10_000;
const GAPS_MAX = 100;
/** @type {Record<Watch["state"], [import("../lib/widgets.js").Tone, string]>} */
const STATES = { off: ["neutral", "Paused"], connecting: ["neutral", "Connecting"],
  live: ["ok", "Live"], failed: ["critical", "Interrupted"] };

export class LiveFeed {
  samples = new LiveSamples();
  /** When the watch began or resumed. @type {number[]} */
  gaps = [];
  controls = h("div", { class: "row live-controls" });
  notices = h("div", { class: "stack live-notices" });
  paused = false;
  /** Stays set, as the counts outlive a watch. */
  #missedMessages = false;
  #dropped = 0;
  #sampledAt = 0;
  /** @type {v1.MissingPart[]} */
  #missing = [];
  /** The running watch's counts; each starts anew. @type {WeakMap<TopicNode, number>} */
  #counts = new WeakMap();
  /** The selected topic, if it needs a watch of its own. @type {TopicNode | null} */
  #followed = null;
  #followedHasValue = false;
  #all;
  #exact;

  /**
   * @param {import("./topic_store.js").TopicStore} store
   * @param {import("../lib/page.js").Page} page
   */
  constructor(store, page) {
    this.store = store;
    this.page = page;
    /** The subtree that is watched; empty: all topics. */
    this.scope = page.params.get("scope") ?? "";
    const { changed } = store;
    this.#all = new Watch({ changed: () => this.#stateChanged(), began: () => this.#began(),
      reply: (reply) => this.#takeAll(reply) }, page.signal);
    this.#exact = new Watch({ changed, began: () => (this.#followedHasValue = false),
      reply: (reply) => this.#takeExact(reply) }, page.signal);
  }

  /** Some messages may not have been counted. */
  get incomplete() {
    return this.#missedMessages || this.store.evicted;
  }

  /** Whether the next message of the selected topic comes with a long preview. */
  get following() {
    return this.#exact.state === "live";
  }

  /** @param {string} scope */
  narrow(scope) {
    this.scope = scope;
    this.#dropped = 0;
    this.#missedMessages = true;
    for (const node of this.store.liveNodes) {
      if (!this.#inScope(node.topic)) this.store.forgetLive(node);
    }
    this.page.remember({ scope });
    this.store.changed();
  }

  /** @param {string} topic */
  #inScope(topic) {
    const below = this.scope.endsWith("/") ? this.scope : `${this.scope}/`;
    return !this.scope || topic === this.scope || topic.startsWith(below);
  }

  #stateChanged() {
    if (this.#all.state === "off" || this.#all.state === "failed") this.#missedMessages = true;
    this.store.changed();
  }

  #began() {
    this.#counts = new WeakMap();
    if (this.gaps.length > 0) this.store.resumedAt = Date.now();
    this.gaps = [...this.gaps.slice(-GAPS_MAX), Date.now()];
  }

  /** @param {v1.TopicWatchReply} reply */
  #takeAll({ entries, dropped, sampled, missing }) {
    const changes = entries.length > 0 || Number(dropped) > 0 || sampled ||
      missing.length !== this.#missing.length;
    this.#dropped += Number(dropped);
    this.#missing = missing;
    if (sampled) this.#sampledAt = Date.now();
    if (sampled || this.#dropped > 0 || missing.length > 0) this.#missedMessages = true;
    for (const { topic, live } of entries) {
      // The watch of the previous scope runs until the next draw.
      if (!live || !this.#inScope(topic)) continue;
      const node = this.store.liveNode(topic);
      // A topic that was forgotten has lost its count too.
      const fresh = Number(live.messages) - (node.live ? this.#counts.get(node) ?? 0 : 0);
      this.#counts.set(node, Number(live.messages));
      this.store.count(node, fresh);
      if (node === this.#followed && this.following && this.#followedHasValue) continue;
      this.store.setLive(node, live);
      this.samples.add(topic, live);
    }
    if (changes) this.store.changed();
  }

  /** @param {v1.TopicWatchReply} reply */
  #takeExact({ entries }) {
    const node = this.#followed;
    const live = entries.find((entry) => entry.topic === node?.topic)?.live;
    if (!node || !live) return;
    this.#followedHasValue = true;
    this.store.setLive(node, live);
    this.samples.add(node.topic, live);
    this.store.changed();
  }

  /** A node allows few watches, so a second one is used only where the first falls short.
   * @param {TopicNode} node */
  #needsOwnWatch({ topic, live, retained }) {
    const overloaded = this.#dropped > 0 || this.#sampledAt > 0;
    return !this.#inScope(topic) || overloaded || Boolean(live && isCut(live)) ||
      Number(retained?.bytes) > 256;
  }

  /** Starts and stops the watches to fit the selection, and shows their state. */
  draw() {
    if (!hasRole("inspect")) {
      update(this.notices, notice("info", "Payloads and live values need the role admin or " +
        "inspect. This tree has the names and sizes of the retained messages."));
      return;
    }
    const { selected } = this.store;
    if (selected !== this.#followed) {
      this.#followed = selected && this.#needsOwnWatch(selected) ? selected : null;
    }
    this.samples.favourite = selected?.topic ?? "";
    this.#all.set(this.paused ? null : { prefix: this.scope, may_sample: true });
    this.#exact.set(this.paused || !this.#followed ? null
      : { prefix: this.#followed.topic, exact: true, may_sample: true });
    update(this.controls, badge(...STATES[this.#all.state]),
      h("button", { type: "button", class: "small", onclick: () => {
        this.paused = !this.paused;
        this.store.changed();
      } }, this.paused ? "Resume" : "Pause"));
    update(this.notices, this.#notices());
  }

  #notices() {
    const advice = "Select a level and watch only that subtree.";
    const failed = [this.#all, this.#exact].find((watch) => watch.state === "failed");
    const what = failed === this.#all ? "Live values are" : "The selected topic's watch is";
    return [
      failed && notice("warning", `${what} interrupted: ${failed.error}. The page keeps trying.`),
      this.#all.state === "live" && missingNotice(this.#missing),
      this.#dropped > 0 && notice("warning",
        `The watch dropped at least ${plural(this.#dropped, "message")} that came too fast or ` +
        `exceeded its 10,000 topics. ${advice}`),
      this.store.evicted && notice("info",
        "The tree ran out of room and forgot the live topics that had been silent longest."),
      Date.now() - this.#sampledAt < SAMPLED_SHOWN_MS && notice("info",
        "The broker is busy, so the tree shows a sample of its messages. Counts are lower " +
        "bounds, and values may be out of date. The selected topic has a watch of its own."),
      this.scope !== "" && h("div", { class: "row scope", "data-key": "scope" },
        h("span", { class: "grow" }, "Watching only ", literal(this.scope)),
        h("button", { type: "button", class: "small", onclick: () => this.narrow("") },
          "Watch all topics")),
    ];
  }
}
