// The tree of topics, and the selected topic beside it.

import { h } from "../lib/dom.js";
import { href } from "../lib/page.js";
import { card } from "../lib/widgets.js";
import { historyTab } from "./history_tab.js";
import { publishButton } from "./topic_actions.js";
import { TopicDetail } from "./topic_detail.js";
import { LiveFeed } from "./topic_live.js";
import { throttled, topicTabs } from "./topic_parts.js";
import { TopicPlot } from "./topic_plot.js";
import { TopicSearch } from "./topic_search.js";
import { TopicStore } from "./topic_store.js";
import { TopicTree } from "./topic_tree.js";

const DRAW_EVERY_MS = 250;
const REFRESH_EVERY_MS = 5000;

class TopicsPage {
  #side = h("div", { class: "stack topic-detail" }, h("section", { class: "card" },
    h("p", { class: "empty" }, "Select a topic to see its messages and its subscribers.")));
  /** @type {TopicDetail | null} */
  #detail = null;
  #selection = new AbortController();

  /** @param {import("../lib/page.js").Page} page */
  constructor(page) {
    this.page = page;
    this.store = new TopicStore(throttled(() => this.#draw(), DRAW_EVERY_MS, page.signal),
      page.signal);
    this.feed = new LiveFeed(this.store, page);
    this.tree = new TopicTree(this.store, this.feed, (topic) => this.#pick(topic));
    this.search = new TopicSearch(this.store, page, (topic) => this.#reveal(topic));
    this.plot = new TopicPlot(page.signal);
    this.browser = h("div", { class: "stack" }, this.tree.notices, this.tree.element);
  }

  show() {
    const { page, store, feed, search } = this;
    page.show({ title: "Topics", lead: "Retained messages and live values of the whole cluster.",
      actions: publishButton(() => store.selected?.topic ?? "", (topic) => this.#reveal(topic)) },
    topicTabs("Topics"),
    h("div", { class: "topics" },
      card({ title: "Topic tree", actions: feed.controls }, search.input, feed.notices,
        search.results, this.browser),
      this.#side));
    page.poll(() => store.refresh(), REFRESH_EVERY_MS);
    const topic = page.params.get("topic");
    if (topic) this.#reveal(topic);
    this.#draw();
  }

  /** @param {string} topic */
  #select(topic) {
    this.#selection.abort();
    this.#selection = new AbortController();
    const node = this.store.select(topic);
    this.page.remember({ topic });
    const signal = AbortSignal.any([this.page.signal, this.#selection.signal]);
    const recorded = this.page.params.get("view") === "history";
    this.#detail = recorded ? null : new TopicDetail(node, this.feed, signal);
    this.#side.replaceChildren(this.#viewTabs(topic, recorded), ...(this.#detail
      ? [this.#detail.head, this.plot.element, ...this.#detail.cards]
      : [historyTab(node, signal)]));
    this.#draw();
    return node;
  }

  /** They keep the tree and its live values. @param {string} topic @param {boolean} recorded */
  #viewTabs(topic, recorded) {
    const tab = (/** @type {string} */ text, /** @type {string} */ view) => h("a", {
      href: href("topics", { topic, view }), "aria-current": recorded === (view !== "") && "page",
      onclick: (/** @type {MouseEvent} */ event) => {
        if (event.ctrlKey || event.metaKey || event.shiftKey) return;
        event.preventDefault();
        this.page.remember({ view });
        this.#select(topic);
        /** @type {HTMLElement} */ (this.#side.querySelector(".tabs [aria-current]")).focus();
      } }, text);
    return h("nav", { class: "tabs", "aria-label": "Views of the topic" }, tab("Live", ""),
      tab("History", "history"));
  }

  /** @param {string} topic */
  #pick(topic) {
    const node = this.#select(topic);
    // On a narrow screen the details are below the tree, which keyboard users keep in view.
    const stacked = this.#side.offsetTop > this.browser.offsetTop;
    if (stacked && !node.hasChildren && !this.tree.element.querySelector(":focus-visible")) {
      (this.#detail?.head ?? this.#side).scrollIntoView({ block: "nearest" });
    }
  }

  /** @param {string} topic */
  #reveal(topic) {
    if (this.page.signal.aborted) return;
    this.tree.reveal(this.#select(topic));
    this.store.changed();
  }

  #draw() {
    this.feed.draw();
    this.search.draw();
    this.browser.hidden = this.search.text !== "";
    this.tree.draw();
    this.#detail?.draw();
    const topic = this.store.selected?.topic ?? "";
    this.plot.draw(topic, this.feed.samples.of(topic), this.feed.gaps);
  }
}

/** @param {import("../lib/page.js").Page} page */
export function render(page) {
  new TopicsPage(page).show();
}
