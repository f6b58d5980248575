// What the page of a connector shows for a history.

import { h } from "../lib/dom.js";
import { bytes, count, dateTime, duration } from "../lib/format.js";
import { notice, stat } from "../lib/widgets.js";
import { muted } from "./client_parts.js";

/** @param {string} at */
function moment(at) {
  return h("time", { class: "nowrap", datetime: at }, dateTime(at));
}

/** @param {v1.HistoryInfo | undefined} history */
export function historyFigures(history) {
  if (!history?.known) {
    return notice("warning", "The size of this history is not known: its shard did not answer.");
  }
  const { oldest, newest } = history;
  return h("div", { class: "stats" },
    stat("Messages", count(history.messages), newest && ["up to ", moment(newest)]),
    stat("Size", bytes(history.bytes), `of ${bytes(history.bytes_max)}`),
    stat("Time span", oldest ? duration((Date.parse(newest) - Date.parse(oldest)) / 1000)
      : muted("–"),
    [`of ${duration(history.age_seconds)}`, oldest && ", from ", oldest && moment(oldest)]),
    stat("Dropped early", count(history.dropped_early), "by its size, a disk budget or a purge"));
}
