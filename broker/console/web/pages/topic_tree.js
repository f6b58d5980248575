// The tree of topics, after the ARIA tree pattern. Rows are redrawn only when they change.

import { h, literal, sentence, update } from "../lib/dom.js";
import { bytes, count, plural, shortened } from "../lib/format.js";
import { missingNotice, notice } from "../lib/widgets.js";
import { summary } from "./topic_payload.js";

/** @typedef {import("./topic_store.js").TopicNode} TopicNode */
/**
 * @typedef {object} Row
 * @property {TopicNode} node
 * @property {boolean} more it stands for the children of `node` that are not shown
 * @property {HTMLElement} element
 * @property {unknown[]} drawn what the element was made from
 */

const ROWS_MAX = 2000;
const INDENT_MAX = 12;
const HIGHLIGHT_MS = 900;
const stillness = matchMedia("(prefers-reduced-motion: reduce)");

/** @param {v1.TopicValue | undefined} value */
export function valueCell(value) {
  const text = value ? summary(value) : "";
  const size = value && (value.bytes === "0" ? "empty" : bytes(value.bytes));
  return h("span", { class: text ? "value" : "value muted" }, text ? literal(text) : size);
}

export function retainedMark() {
  return h("span", { class: "mark", role: "img", "aria-label": "retained",
    title: "Has a retained message" }, "R");
}

export class TopicTree {
  element = h("div", { class: "tree", role: "tree", "aria-label": "Topics",
    onkeydown: (event) => this.#key(event), onclick: (event) => this.#click(event) });
  notices = h("div", { class: "stack" });
  /** @type {Row[]} */
  #rows = [];
  /** @type {WeakMap<TopicNode, Row[]>} */
  #made = new WeakMap();
  /** The row that the Tab key reaches. @type {Row | undefined} */
  #current;
  /** @type {TopicNode | null} */
  #revealing = null;

  /**
   * @param {import("./topic_store.js").TopicStore} store
   * @param {import("./topic_live.js").LiveFeed} feed
   * @param {(topic: string) => void} select
   */
  constructor(store, feed, select) {
    this.store = store;
    this.feed = feed;
    this.select = select;
  }

  /** Scrolls to a node once the levels above it have loaded. @param {TopicNode} node */
  reveal(node) {
    this.#revealing = node;
    this.#current = this.#row(node, false);
  }

  /** @param {TopicNode} node @param {boolean} more */
  #row(node, more) {
    const made = this.#made.get(node) ?? [];
    this.#made.set(node, made);
    if (!made[Number(more)]) {
      const level = node.depth + Number(more);
      const element = h("div", { role: "treeitem", class: more && "more", "aria-level": level });
      element.style.setProperty("--indent", String(Math.min(level - 1, INDENT_MAX)));
      made[Number(more)] = { node, more, element, drawn: [] };
    }
    return made[Number(more)];
  }

  /** @param {TopicNode} parent @param {TopicNode[]} pinned shown in any case @param {Row[]} rows */
  #collect(parent, pinned, rows) {
    const { level, sortedChildren } = parent;
    const children = sortedChildren.slice(0, parent.shown);
    const pin = pinned[parent.depth];
    if (pin?.parent === parent && !children.includes(pin)) children.push(pin);
    const more = children.length < sortedChildren.length || level.next !== "";
    children.forEach((node, at) => {
      if (rows.length >= ROWS_MAX && node !== pin) return;
      const row = this.#row(node, false);
      this.#drawTopic(row, at + 1, more ? -1 : children.length);
      rows.push(row);
      if (node.expanded) this.#collect(node, pinned, rows);
    });
    const waits = level.loadedAt === 0 && children.length === 0;
    if (more || level.error || (waits && parent.parent)) {
      const row = this.#row(parent, true);
      update(row.element, level.error ? sentence(`Not loaded: ${level.error} (try again)`)
        : waits ? "Loading…" : "Show more");
      rows.push(row);
    }
  }

  /** @param {Row} row @param {number} position @param {number} siblings */
  #drawTopic(row, position, siblings) {
    const { node, element, drawn } = row;
    const { value, expanded, hasChildren } = node;
    const selected = node === this.store.selected;
    const messages = expanded ? node.messages : node.total;
    const { incomplete } = this.feed;
    row.drawn = [value?.preview, value, Boolean(node.retained), messages, incomplete, expanded,
      hasChildren, selected, position, siblings];
    if (row.drawn.every((each, at) => each === drawn[at])) return;
    Object.assign(element, { ariaExpanded: hasChildren ? String(expanded) : null,
      ariaSelected: String(selected), ariaPosInSet: position, ariaSetSize: siblings });
    update(element, h("span", { class: "twisty", "aria-hidden": "true" }),
      h("span", { class: node.name ? "name" : "name muted" },
        node.name ? literal(shortened(node.name, 200)) : "(empty)"),
      valueCell(value), node.retained && retainedMark(),
      h("span", { class: "count", title: messages > 0 &&
        `${incomplete ? "At least " : ""}${plural(messages, "message")} seen` },
      messages > 0 && `${count(messages)}${incomplete ? "+" : ""}`));
    if (element.isConnected && node.live && value?.preview !== drawn[0] && !stillness.matches) {
      element.querySelector(".value")?.animate(
        { backgroundColor: ["var(--warning-soft)", "transparent"] }, HIGHLIGHT_MS);
    }
  }

  draw() {
    const { root, selected } = this.store;
    const hadFocus = this.element.contains(document.activeElement);
    const place = this.#current ? this.#rows.indexOf(this.#current) : 0;
    /** @type {Row[]} */
    const rows = [];
    this.#collect(root, selected?.path ?? [], rows);
    const wanted = new Set(rows);
    for (const row of this.#rows) if (!wanted.has(row)) row.element.remove();
    let next = this.element.firstChild;
    for (const { element } of rows) {
      if (element === next) next = next.nextSibling;
      else this.element.insertBefore(element, next);
    }
    this.#rows = rows;
    if (!this.#current || !wanted.has(this.#current)) {
      this.#current = rows[Math.max(0, Math.min(place, rows.length - 1))];
    }
    for (const row of rows) row.element.tabIndex = row === this.#current ? 0 : -1;
    if (hadFocus) this.#current?.element.focus({ preventScroll: true });
    this.#scrollToRevealed();
    this.#drawNotices();
  }

  #scrollToRevealed() {
    const node = this.#revealing;
    if (!node || !this.element.checkVisibility()) return;
    const { offsetTop } = this.#row(node, false).element;
    this.element.scrollTop = offsetTop - this.element.clientHeight / 2;
    if (node.path.every(({ parent }) => parent?.level.loadedAt)) this.#revealing = null;
  }

  #drawNotices() {
    const { root } = this.store;
    const open = [root, ...this.#rows.map((row) => row.node).filter((node) => node.expanded)];
    update(this.notices, missingNotice(open.flatMap((node) => node.level.missing)),
      this.#rows.length >= ROWS_MAX && notice("info",
        `The tree shows ${count(ROWS_MAX)} rows at most. Close a level, or search.`),
      this.#rows.length === 0 && (root.level.loadedAt === 0
        ? h("p", { class: "empty loading" }, "Loading…")
        : h("p", { class: "empty" }, "No topics yet. A topic appears here when it has a retained " +
          "message, or when an administrator watches while a client publishes to it.")));
  }

  /** @param {Row | undefined} row */
  #focus(row) {
    if (!row) return;
    if (this.#current) this.#current.element.tabIndex = -1;
    this.#current = row;
    row.element.tabIndex = 0;
    row.element.focus();
  }

  /** @param {Row} row */
  #activate({ node, more }) {
    if (more) return this.store.showMore(node);
    // The empty first level of "/a" is not a topic.
    const again = node === this.store.selected || node.topic === "";
    if (node.hasChildren) this.store.expand(node, !again || !node.expanded);
    if (!again) this.select(node.topic);
  }

  /** @param {MouseEvent & {target: Element}} event */
  #click({ target }) {
    const row = this.#rows.find(({ element }) => element.contains(target));
    if (!row) return;
    this.#focus(row);
    const { node } = row;
    if (target.matches("[aria-expanded] > .twisty")) this.store.expand(node, !node.expanded);
    else this.#activate(row);
    this.draw();
  }

  /** @param {KeyboardEvent} event */
  #key(event) {
    const rows = this.#rows;
    const at = rows.findIndex(({ element }) => element === event.target);
    if (at < 0 || event.altKey || event.ctrlKey || event.metaKey) return;
    const { node, more } = rows[at];
    const opens = !more && node.hasChildren;
    const parent = more ? node : node.parent;
    switch (event.key) {
      case "ArrowDown": this.#focus(rows[at + 1]); break;
      case "ArrowUp": this.#focus(rows[at - 1]); break;
      case "Home": this.#focus(rows[0]); break;
      case "End": this.#focus(rows.at(-1)); break;
      case "ArrowRight":
        if (opens && node.expanded) this.#focus(rows[at + 1]);
        else if (opens) this.store.expand(node, true);
        break;
      case "ArrowLeft":
        if (opens && node.expanded) this.store.expand(node, false);
        else this.#focus(rows.find((row) => row.node === parent && !row.more));
        break;
      case "Enter": case " ": this.#activate(rows[at]); break;
      default: return;
    }
    event.preventDefault();
    this.draw();
  }
}
