// The Markdown that the runbook uses: paragraphs, flat lists, tables, indented code, and inline
// code, emphasis and links. Anything else stays text.

import { h } from "../lib/dom.js";

/** @typedef {(text: (Node | string)[], target: string) => Node} Link makes a link's element */

const INLINE = /(`[^`]+`|\*\*[^*]+\*\*|\*[^*\s][^*]*\*|\[[^\]]+\]\([^)\s]+\))/;

/** @param {string} text @param {Link} link @returns {(Node | string)[]} */
export function inline(text, link) {
  return text.replace(/\s*\n\s*/g, " ").split(INLINE).map((part, at) => {
    if (at % 2 === 0) return part;
    if (part.startsWith("`")) return h("code", {}, part.slice(1, -1));
    if (part.startsWith("**")) return h("strong", {}, inline(part.slice(2, -2), link));
    if (part.startsWith("*")) return h("em", {}, inline(part.slice(1, -1), link));
    const middle = part.indexOf("](");
    return link(inline(part.slice(1, middle), link), part.slice(middle + 2, -1));
  });
}

/** @param {string} text @param {Link} link */
function tableOf(text, link) {
  const [head, , ...rows] = text.split("\n").map((line) => line.split("|").slice(1, -1));
  /** @param {"th" | "td"} tag @param {string[]} cells */
  const row = (tag, cells) =>
    h("tr", {}, cells.map((cell) => h(tag, {}, inline(cell.trim(), link))));
  return h("div", { class: "scroll" }, h("table", {}, h("thead", {}, row("th", head)),
    h("tbody", {}, rows.map((cells) => row("td", cells)))));
}

/** @param {string} text without headings @param {Link} link */
export function blocks(text, link) {
  return text.split(/\n{2,}/).map((each) => each.trimEnd()).filter(Boolean).map((each) => {
    if (each.startsWith("    ")) return h("pre", { class: "block" }, each.replace(/^ {4}/gm, ""));
    if (each.startsWith("|")) return tableOf(each, link);
    if (!each.startsWith("- ")) return h("p", {}, inline(each, link));
    return h("ul", {}, each.split(/^- /m).slice(1).map((item) =>
      h("li", {}, inline(item.trim(), link))));
  });
}

/** The text below the title, and below each second-level heading. @param {string} text */
export function outline(text) {
  const [introduction, ...rest] = text.replace(/^# .*\n+/, "").split(/^## (.*)\n+/m);
  const sections = rest.flatMap((heading, at) => (at % 2 ? [] : [{ heading, text: rest[at + 1] }]));
  return { introduction, sections };
}
