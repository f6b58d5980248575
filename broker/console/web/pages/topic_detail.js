// The selected topic: its live and retained messages, and its subscribers.

import { ApiError, call, hasRole, messageOf } from "../lib/api.js";
import { nodeName } from "../lib/cluster.js";
import { h, literal, shortLiteral, update } from "../lib/dom.js";
import { count, dateTime, plural, time } from "../lib/format.js";
import { Page, href } from "../lib/page.js";
import { badge, card, missingNotice, notice, region, table } from "../lib/widgets.js";
import { originFacts, propertiesView } from "./message_facts.js";
import { deleteButton, deleteSubtreeButton } from "./topic_actions.js";
import { valueView } from "./topic_value.js";

const SUBSCRIBERS_EVERY_MS = 5000;
const PREVIEW_BASE64_LENGTH = 344;
const SPARKPLUG = /^(\$sparkplug\/certificates\/)?spBv1\.0\//;

/** @param {v1.TopicExplainReply} reply */
function subscribersView({ topic, subscribers, subscribers_more: more, groups, missing }) {
  return [missingNotice(missing),
    (subscribers.length > 0 || groups.length === 0) && table({
      columns: [
        { title: "Client", cell: ({ client_id: id }) =>
          h("a", { href: href("client", { id }) }, shortLiteral(id)) },
        { title: "Filter", cell: ({ filter }) => literal(filter) },
        { title: "QoS", numeric: true, optional: true, cell: ({ qos }) => qos },
        { title: "Node", optional: true,
          cell: ({ node }) => (node ? nodeName(node) : badge("neutral", "Offline")) },
        { title: "Delivery", cell: ({ client_id: client }) =>
          h("a", { href: href("explain", { client, topic }) }, "Explain") },
      ],
      rows: subscribers,
      key: (row) => JSON.stringify([row.client_id, row.filter]),
      empty: missing.length > 0 ? "No subscriber is known." : "No subscription matches this topic.",
    }),
    Number(more) > 0 &&
      h("p", { class: "muted" }, `Not shown: ${plural(more, "more subscriber")}.`),
    groups.length > 0 && table({
      columns: [{ title: "Shared subscription", cell: ({ name }) => literal(name) },
        { title: "Members", numeric: true, cell: ({ members }) => count(members) },
        { title: "Queued", numeric: true, cell: ({ name, queued }) =>
          h("a", { href: href("queue", { group: `$share/${name}` }) }, count(queued)) },
        ...(groups.some(({ parts }) => parts > 0)
          ? [{ title: "Parts", numeric: true, optional: true,
            cell: (/** @type {{ parts: number }} */ { parts }) => count(parts) }] : [])],
      rows: groups, key: ({ name }) => name, empty: "",
    })];
}

/** With its whole payload as the preview. @param {string} topic @param {AbortSignal} signal */
async function wholeRetained(topic, signal) {
  try {
    const { retained, payload, properties } =
      await call("Shards/RetainedGet", { name: topic }, signal);
    return retained && { ...retained, preview: payload, text: "", messages: "0", at_birth: false,
      sparkplug: false, metrics: [], metrics_omitted: "0", problem: "", properties };
  } catch (error) {
    if (error instanceof ApiError && error.code === "NOT_FOUND") return undefined;
    throw error;
  }
}

/** Lives until another topic is selected. */
export class TopicDetail {
  #actions = h("div", { class: "row" });
  #live = h("div", { class: "stack live-value" });
  #retained = region("stack retained-value");
  #retainedActions = h("div", { class: "row" });
  #subscribers = region("stack subscribers");
  /** @type {unknown[]} */
  #drawn = [];
  /** What the last TopicExplain said. @type {v1.TopicExplainReply | null} */
  #explained = null;

  /**
   * @param {import("./topic_store.js").TopicNode} node
   * @param {import("./topic_live.js").LiveFeed} feed
   * @param {AbortSignal} signal
   */
  constructor(node, feed, signal) {
    this.node = node;
    this.feed = feed;
    const { topic } = node;
    const polls = new Page("", new URLSearchParams(), signal);
    this.reload = polls.poll((each) => this.#loadRetained(each), Infinity);
    polls.poll((each) => this.#loadSubscribers(each), SUBSCRIBERS_EVERY_MS);
    this.head = card({ title: literal(topic), actions: this.#actions }, this.#live);
    this.cards = [
      card({ title: "Retained message", actions: this.#retainedActions }, this.#retained),
      card({ title: "Subscribers", actions: h("a", { href: href("explain", { topic }) },
        "Why does a client not get it?") }, this.#subscribers)];
  }

  draw() {
    const { node, feed } = this;
    const state = [node.live, node.messages, node.hasChildren, feed.following, feed.scope,
      feed.incomplete];
    if (state.every((each, at) => each === this.#drawn[at])) return;
    this.#drawn = state;
    const scope = node.topic.endsWith("/") ? node.prefix : node.topic;
    update(this.#actions, h("a", { class: "button small",
      href: href("trace", { topic: node.hasChildren ? `${node.topic}/#` : node.topic }) },
    node.hasChildren ? "Trace this subtree" : "Trace this topic"),
    hasRole("inspect") && node.hasChildren && feed.scope !== scope && h("button",
      { type: "button", class: "small", onclick: () => feed.narrow(scope) },
      "Watch only this subtree"),
    node.hasChildren && deleteSubtreeButton(node.topic, () => {
      feed.store.load(node, false, false);
      this.reload();
    }));
    if (!hasRole("inspect")) return;
    const messages = Math.max(node.messages, Number(node.live?.messages));
    update(this.#live, node.live
      ? [h("h3", {}, "Last live message"), ...valueView(node.live,
        [["Received", time(node.liveAt)],
          ["Messages", `${feed.incomplete ? "at least " : ""}${count(messages)}`]],
        feed.following && node.live.preview.length <= PREVIEW_BASE64_LENGTH
          ? "The next message is shown up to 64 KiB." : "")]
      : h("p", { class: "muted" },
        "No message has been seen on this topic since the page was opened."));
  }

  /** Reading a payload is audited, so this is not polled. @param {AbortSignal} signal */
  async #loadRetained(signal) {
    const { node } = this;
    const { topic } = node;
    const payloads = hasRole("inspect");
    try {
      // A prefix that ends with an empty level does not stand for the topic itself.
      const level = topic.endsWith("/") ? null : await call("Shards/TopicTree",
        { prefix: topic, limit: 1, payloads: payloads && SPARKPLUG.test(topic) }, signal);
      let value = level ? level.parent?.retained : node.retained;
      const whole = payloads && (!level || value) ? await wholeRetained(topic, signal) : undefined;
      if (payloads && (!level || !value?.sparkplug)) {
        value = whole && { ...whole, problem: value?.problem ?? "" };
      }
      if (level?.entries.length) node.hasRetainedBelow = true;
      this.feed.store.setRetained(node,
        value && { ...value, preview: value.preview.slice(0, PREVIEW_BASE64_LENGTH) });
      this.#showRetained(value, level?.parent?.certificate, level?.missing ?? [],
        whole?.properties);
      this.feed.store.changed();
    } catch (error) {
      if (signal.aborted) return;
      this.#showRetained(undefined, undefined, []);
      update(this.#retained, notice("critical", messageOf(error)));
    }
  }

  /**
   * @param {v1.TopicValue | undefined} value
   * @param {v1.TopicValue | undefined} certificate
   * @param {v1.MissingPart[]} missing
   * @param {v1.MessageProperties} [properties]
   */
  #showRetained(value, certificate, missing, properties) {
    const expiry = value?.seconds_left ? dateTime(Date.now() + value.seconds_left * 1000) : "Never";
    update(this.#retainedActions,
      h("button", { type: "button", class: "small", onclick: () => this.reload() }, "Reload"),
      value && deleteButton(this.node.topic, () => this.reload()));
    update(this.#retained, missingNotice(missing),
      value ? valueView(value, [["Expires", expiry]], "quoratectl retained get prints more.")
        : h("p", { class: "muted" }, missing.length > 0 ? "No retained message is known."
          : "This topic has no retained message."),
      value && originFacts(value), propertiesView(properties),
      value && !hasRole("inspect") &&
        h("p", { class: "muted" }, "The payload needs the role admin or inspect."),
      certificate && [h("h3", {}, "Birth certificate"), ...valueView(certificate, [])]);
  }

  /** @param {AbortSignal} signal */
  async #loadSubscribers(signal) {
    try {
      const reply = await call("Admin/TopicExplain", { topic: this.node.topic }, signal);
      update(this.#subscribers, subscribersView(reply));
      if (reply.missing.length > 0) return;
      const before = this.#explained ?? reply;
      this.#explained = reply;
      // A change that the watch has not shown, as by a will.
      const unseen = before.retained_bytes !== reply.retained_bytes && !this.feed.paused &&
        Date.now() - this.node.liveAt > SUBSCRIBERS_EVERY_MS;
      if (unseen || before.retained !== reply.retained) this.reload();
    } catch (error) {
      if (!signal.aborted) update(this.#subscribers, notice("critical", messageOf(error)));
    }
  }
}
