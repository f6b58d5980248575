// The parts that pages are made of.

import { nodeName } from "./cluster.js";
import { h, sentence } from "./dom.js";

/** @typedef {import("./dom.js").Content} Content */
/** @typedef {"ok" | "warning" | "critical" | "info" | "neutral"} Tone */
/**
 * @template Row
 * @typedef {object} Column
 * @property {string} title
 * @property {(row: Row) => Content} cell
 * @property {boolean} [numeric]
 * @property {boolean} [optional] left out on a narrow screen
 * @property {string} [sort] its key, if the table can be sorted by it
 */
/** @typedef {{key: string, descending: boolean, change: (key: string) => void}} Sorting */

/** @param {{title: Content, actions?: Content}} head @param {...Content} content */
export function card({ title, actions }, ...content) {
  return h("section", { class: "card" },
    h("header", {}, h("h2", {}, title), actions ? h("div", { class: "row" }, actions) : null),
    ...content);
}

/** A region for update() that says that it is loading until then. */
export function region(className = "stack") {
  return h("div", { class: className }, h("p", { class: "empty loading" }, "Loading…"));
}

/** @param {Tone} tone @param {Content} text */
export function badge(tone, text) {
  return h("span", { class: `badge ${tone}` }, text);
}

/** @param {Tone} tone @param {string | Node} text @param {...Content} more */
export function notice(tone, text, ...more) {
  return h("div", { class: `notice ${tone}`, role: tone === "critical" ? "alert" : "status" },
    typeof text === "string" ? sentence(text) : text, ...more);
}

/** A large figure. @param {string} label @param {Content} value @param {Content} [note] */
export function stat(label, value, note) {
  return h("div", { class: "stat", "data-key": label }, h("div", { class: "label" }, label),
    h("div", { class: "value" }, value), note ? h("div", { class: "note" }, note) : null);
}

/** One that links to its details. @param {string} label @param {Content} value @param {string} to */
export function linkedStat(label, value, to) {
  return h("a", { class: "stat", href: to, "data-key": label }, h("div", { class: "label" }, label),
    h("div", { class: "value" }, value));
}

/** @param {([string, Content] | false)[]} pairs */
export function facts(pairs) {
  return h("dl", { class: "facts" }, pairs.map((pair) =>
    pair && h("div", { "data-key": pair[0] }, h("dt", {}, pair[0]), h("dd", {}, pair[1]))));
}

/** @param {string} label @param {HTMLElement} control @param {Content} [hint] */
export function field(label, control, hint) {
  return h("label", { class: "field" }, h("span", {}, label), control,
    hint ? h("small", {}, hint) : null);
}

/** Links to sibling views. @param {[string, string][]} links text and href @param {string} current */
export function tabs(links, current) {
  return h("nav", { class: "tabs", "aria-label": "Views" }, links.map(([text, to]) =>
    h("a", { href: to, "aria-current": text === current && "page" }, text)));
}

/**
 * Names the nodes and shards that did not answer; null if all did.
 * @param {(v1.MissingNode | v1.MissingPart)[]} missing
 */
export function missingNotice(missing) {
  const names = [...new Set(missing.map((each) => ("node" in each ? nodeName(each.node)
    : each.part.replace(/^node-(\d+)$/, (_, id) => nodeName(Number(id))))))];
  if (names.length === 0) return null;
  const more = names.length > 8 ? ` and ${names.length - 8} more` : "";
  return notice("warning",
    `Incomplete: no full answer from ${names.slice(0, 8).join(", ")}${more} (${missing[0].why}).`);
}

/** @template Row @param {Column<Row>} column */
function classOf(column) {
  return [column.numeric && "numeric", column.optional && "optional"].filter(Boolean).join(" ");
}

/** @template Row @param {Column<Row>} column @param {Sorting} [sorting] */
function headerCell(column, sorting) {
  const { sort, title } = column;
  const order = sorting?.descending ? "descending" : "ascending";
  return h("th", { scope: "col", class: classOf(column),
    "aria-sort": sort !== undefined && sort === sorting?.key && order },
  sort && sorting ? h("button", { type: "button", onclick: () => sorting.change(sort) }, title)
    : title);
}

/**
 * @template Row
 * @param {{columns: Column<Row>[], rows: Row[], key: (row: Row) => string, empty: Content,
 *          sorting?: Sorting}} options `empty` is shown in place of no rows
 */
export function table({ columns, rows, key, empty, sorting }) {
  if (rows.length === 0) return h("p", { class: "empty" }, empty);
  return h("div", { class: "scroll" }, h("table", {},
    h("thead", {}, h("tr", {}, columns.map((column) => headerCell(column, sorting)))),
    h("tbody", {}, rows.map((row) => h("tr", { "data-key": key(row) },
      columns.map((column) => h("td", { class: classOf(column) }, column.cell(row))))))));
}

/** Confirms briefly that something was done. @param {string | Node} text */
export function toast(text) {
  const shown = notice("ok", text);
  document.getElementById("toasts")?.append(shown);
  setTimeout(() => shown.remove(), 6000);
}
