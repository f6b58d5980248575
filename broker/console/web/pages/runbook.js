// The runbook of the manual: one section, or the index of all.

import { watchOverview } from "../lib/cluster.js";
import { h, literal, update } from "../lib/dom.js";
import { href } from "../lib/page.js";
import { card, notice, region, table } from "../lib/widgets.js";
import { blocks, inline, outline } from "./markdown.js";

/** @typedef {ReturnType<typeof outline>["sections"]} Sections */

/** @param {Sections} sections @param {string} name a heading or its anchor */
function find(sections, name) {
  return sections.find(({ heading }) => heading.toLowerCase() === name.toLowerCase());
}

/**
 * The console has no other page of the manual, so links to those only name the file.
 * @param {Sections} sections
 * @returns {import("./markdown.js").Link}
 */
function linker(sections) {
  return (text, target) => {
    if (target.startsWith("#")) {
      const alert = find(sections, target.slice(1))?.heading ?? "";
      return h("a", { href: href("runbook", { alert }) }, text);
    }
    const path = target.replace(/#.*/, "");
    const file = /^\w+:/.test(path) ? path : `docs/${path}`.replace("docs/../", "");
    return h("span", {}, text, h("span", { class: "muted" }, ` (${file})`));
  };
}

/** @param {Sections} sections */
function index(sections) {
  const link = linker(sections);
  return card({ title: "Alerts" }, h("div", { class: "runbook-index" }, table({
    rows: sections,
    key: ({ heading }) => heading,
    empty: "The runbook has no sections.",
    columns: [
      { title: "Alert", cell: ({ heading }) =>
        h("a", { href: href("runbook", { alert: heading }) }, heading) },
      { title: "Meaning", optional: true, cell: ({ text }) =>
        inline(text.split(/(?<=\.)\s/, 1)[0], link) },
    ],
  })));
}

/** @param {string} markdown @param {string} alert */
function content(markdown, alert) {
  const { introduction, sections } = outline(markdown);
  const prose = (/** @type {string} */ text) =>
    h("div", { class: "stack prose" }, blocks(text, linker(sections)));
  const section = find(sections, alert);
  const about = card({ title: "How to use this runbook" }, prose(introduction));
  if (section) return [card({ title: section.heading }, prose(section.text)), about];
  return [alert && notice("warning", "The runbook has no section ", literal(alert), "."),
    about, index(sections)];
}

/** @param {import("../lib/page.js").Page} page */
export function render(page) {
  const alert = page.params.get("alert") ?? "";
  const current = h("div", { class: "stack" });
  const text = region();
  page.show({ title: "Runbook", lead: "What each problem means, and how to fix it.",
    actions: alert && h("a", { class: "button", href: href("runbook") }, "All alerts") },
  current, text);
  page.poll(async (signal) => {
    const response = await fetch("runbook.md", { signal }).catch(() => null);
    if (!response?.ok) {
      update(text);
      throw new Error("The runbook could not be loaded. It is also the manual's docs/runbook.md.");
    }
    update(text, content(await response.text(), alert));
  }, Infinity);
  // The banner above the page has the summary; these are the problems that the section is about.
  watchOverview(({ problems, summary }, stale) => update(current, problems
    .filter((problem) => !stale && alert && problem.runbook === alert && problem.text !== summary)
    .map((problem) => notice("info", `Now: ${problem.text}`))), page.signal);
}
