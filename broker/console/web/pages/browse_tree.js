// What a gateway's far side offers, after the ARIA tree pattern. A level is listed when it is opened.

import { messageOf } from "../lib/api.js";
import { h, literal, sentence, update } from "../lib/dom.js";
import { count, shortened } from "../lib/format.js";

/** @typedef {v1.ConnectorBrowseReply_Entry} Entry */
/** @typedef {(from: string) => Promise<v1.ConnectorBrowseReply>} Lister */

const PAGE_ROWS = 200;
const INDENT_MAX = 12;
const TEXT_LENGTH = 200;

/** @param {number} level @param {string} [className] */
function treeItem(level, className) {
  const element = h("div", { role: "treeitem", class: className, "aria-level": level });
  element.style.setProperty("--indent", String(Math.min(level - 1, INDENT_MAX)));
  return element;
}

/** @param {string} className @param {string} text */
function cell(className, text) {
  const shown = literal(shortened(text, TEXT_LENGTH));
  return h("span", { class: className, title: shown.textContent ?? "" }, shown);
}

/** An entry with its children. The root has no entry. */
class Branch {
  expanded = false;
  loading = false;
  error = "";
  /** @type {v1.ConnectorBrowseReply | undefined} */
  listing;
  /** Those of the listing that are shown. @type {Branch[]} */
  children = [];
  level = 0;

  /** @param {Branch | null} parent @param {Entry | null} entry */
  constructor(parent, entry) {
    this.parent = parent;
    this.entry = entry;
    if (parent) this.level = parent.level + 1;
    this.row = treeItem(this.level);
    /** Follows the children, to say what is missing. */
    this.lastRow = treeItem(this.level + 1, "more");
    if (!entry) return;
    const { name, address, type, value, unit, error, writable } = entry;
    this.row.append(h("span", { class: "twisty", "aria-hidden": "true" }),
      h("span", { class: "tick", "aria-hidden": "true" }), cell("name", name || address),
      cell(error ? "value failed" : "value",
        [error, value && `${value} ${unit}`.trim()].filter(Boolean).join(": ")),
      h("span", { class: "kind optional" }, literal(shortened(type, TEXT_LENGTH)),
        writable && ", writable"),
      cell("address optional", address));
  }

  get hidden() {
    return (this.listing?.entries.length ?? 0) - this.children.length;
  }

  showMore() {
    const from = this.children.length;
    for (const entry of this.listing?.entries.slice(from, from + PAGE_ROWS) ?? []) {
      this.children.push(new Branch(this, entry));
    }
  }

  /** The text of `lastRow`; empty: all children are shown. */
  remark() {
    if (this.loading) return "Loading…";
    if (this.error) return `Not listed: ${this.error} (try again)`;
    if (this.hidden > 0) return `Show more (${count(this.hidden)} left)`;
    if (this.listing?.incomplete) return `Incomplete: ${this.listing.incomplete} (try again)`;
    return this.children.length === 0 ? "Nothing is listed here." : "";
  }
}

/** @typedef {{element: HTMLElement, branch: Branch}} Row */

export class BrowseTree {
  element = h("div", { class: "tree browse-tree", role: "tree", "aria-label": "Remote system",
    "aria-multiselectable": "true",
    onkeydown: (event) => this.#key(event), onclick: (event) => this.#click(event) });
  #root = new Branch(null, null);
  /** @type {Row[]} */
  #rows = [];
  /** The index of the row that the Tab key reaches. */
  #current = 0;

  /**
   * @param {Lister} list one level
   * @param {import("./browse_points.js").TickedPoints} ticked
   * @param {() => void} changed called when `ticked` has
   */
  constructor(list, ticked, changed) {
    this.list = list;
    this.ticked = ticked;
    this.changed = changed;
    this.#load(this.#root);
    this.#draw();
  }

  /** @param {Branch} branch */
  async #load(branch) {
    Object.assign(branch, { loading: true, error: "", listing: undefined, children: [] });
    try {
      branch.listing = await this.list(branch.entry?.address ?? "");
      branch.showMore();
    } catch (error) {
      branch.error = messageOf(error);
    }
    branch.loading = false;
    this.#draw();
  }

  /** @param {Branch} parent @param {Row[]} rows */
  #collect(parent, rows) {
    parent.children.forEach((branch, at) => {
      const { entry, row, expanded } = branch;
      Object.assign(row, { ariaPosInSet: at + 1, ariaSetSize: parent.listing?.entries.length,
        ariaExpanded: entry?.expandable ? String(expanded) : null,
        ariaChecked: entry?.point_keys ? String(this.ticked.has(entry)) : null });
      rows.push({ element: row, branch });
      if (expanded) this.#collect(branch, rows);
    });
    const remark = parent.remark();
    if (!remark) return;
    update(parent.lastRow, sentence(remark));
    parent.lastRow.classList.toggle("failed", parent.error !== "");
    rows.push({ element: parent.lastRow, branch: parent });
  }

  #draw() {
    const hadFocus = this.element.contains(document.activeElement);
    const current = this.#rows[this.#current]?.element;
    /** @type {Row[]} */
    const rows = [];
    this.#collect(this.#root, rows);
    const wanted = new Set(rows.map(({ element }) => element));
    for (const { element } of this.#rows) if (!wanted.has(element)) element.remove();
    let next = this.element.firstChild;
    for (const { element } of rows) {
      if (element === next) next = next.nextSibling;
      else this.element.insertBefore(element, next);
    }
    this.#rows = rows;
    const kept = rows.findIndex(({ element }) => element === current);
    this.#current = kept >= 0 ? kept : Math.min(this.#current, rows.length - 1);
    rows.forEach(({ element }, at) => (element.tabIndex = at === this.#current ? 0 : -1));
    if (hadFocus) rows[this.#current].element.focus({ preventScroll: true });
  }

  /** @param {number} at */
  #focus(at) {
    if (!this.#rows[at]) return;
    this.#current = at;
    this.#rows[at].element.focus();
  }

  /** @param {Branch} branch @param {boolean} expanded */
  #expand(branch, expanded) {
    branch.expanded = expanded;
    if (expanded && !branch.listing && !branch.loading) this.#load(branch);
  }

  /** @param {Row} row */
  #activate({ element, branch }) {
    if (element === branch.lastRow) {
      if (branch.hidden > 0) branch.showMore();
      else if (branch.error || branch.listing?.incomplete) this.#load(branch);
    } else if (branch.entry?.point_keys) {
      this.ticked.toggle(branch.entry);
      this.changed();
    } else if (branch.entry?.expandable) {
      this.#expand(branch, !branch.expanded);
    }
  }

  /** @param {MouseEvent & {target: Element}} event */
  #click({ target }) {
    const at = this.#rows.findIndex(({ element }) => element.contains(target));
    if (at < 0) return;
    this.#focus(at);
    const { branch } = this.#rows[at];
    if (target.matches("[aria-expanded] > .twisty")) this.#expand(branch, !branch.expanded);
    else this.#activate(this.#rows[at]);
    this.#draw();
  }

  /** @param {KeyboardEvent} event */
  #key(event) {
    const rows = this.#rows;
    const at = rows.findIndex(({ element }) => element === event.target);
    if (at < 0 || event.altKey || event.ctrlKey || event.metaKey) return;
    const { element, branch } = rows[at];
    const isEntry = element === branch.row;
    const opens = isEntry && branch.entry?.expandable;
    const parent = isEntry ? branch.parent : branch;
    this.#current = at;
    switch (event.key) {
      case "ArrowDown": this.#focus(at + 1); break;
      case "ArrowUp": this.#focus(at - 1); break;
      case "Home": this.#focus(0); break;
      case "End": this.#focus(rows.length - 1); break;
      case "ArrowRight":
        if (opens && branch.expanded) this.#focus(at + 1);
        else if (opens) this.#expand(branch, true);
        break;
      case "ArrowLeft":
        if (opens && branch.expanded) this.#expand(branch, false);
        else this.#focus(rows.findIndex((row) => row.element === parent?.row));
        break;
      case "Enter": case " ": this.#activate(rows[at]); break;
      default: return;
    }
    event.preventDefault();
    this.#draw();
  }
}
