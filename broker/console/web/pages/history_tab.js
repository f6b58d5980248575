// The History tab of the selected topic.

import { call, messageOf } from "../lib/api.js";
import { block, h, literal, update } from "../lib/dom.js";
import { href } from "../lib/page.js";
import { card, notice, region } from "../lib/widgets.js";
import { filtersOverlap } from "./history_pages.js";
import { HistoryView } from "./history_view.js";

/** @param {string} topic */
function notRecorded(topic) {
  return card({ title: literal(topic) },
    h("p", {}, "No history records this topic. To keep its messages for a week, add this ",
      h("a", { href: href("connectors") }, "connector"), ":"),
    block(`connectors:\n  recent:\n    from: [${JSON.stringify(topic)}]\n` +
      "    history: {age: 7d, bytes: 1GiB}\n"));
}

/**
 * Of a topic with others below it, it shows the messages of all.
 * @param {{topic: string, hasChildren: boolean}} node @param {AbortSignal} signal
 */
export function historyTab({ topic, hasChildren }, signal) {
  const filters = [...(hasChildren ? [] : [topic]), `${topic}/#`];
  const tab = region("stack history-tab");
  call("Histories/HistoryList", {}, signal).then(({ histories }) => {
    const found = filters.map((filter) => ({ filter, names: histories
      .filter(({ from }) => from.some((each) => filtersOverlap(each, filter)))
      .map(({ name }) => name) })).find(({ names }) => names.length > 0);
    if (!found) return update(tab, notRecorded(filters[0]));
    const { filter, names } = found;
    const view = new HistoryView({ names, topic: filter,
      title: names.length > 1 ? "Recorded messages" : `Recorded by ${names[0]}` }, signal);
    tab.replaceChildren(view.element);
    return view.show();
  }, (error) => update(tab,
    notice("critical", `The histories are not known: ${messageOf(error)}`)));
  return tab;
}
