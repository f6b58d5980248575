// A part of a page that shows the latest answer of a repeated call.

import { ApiError } from "../lib/api.js";
import { watchOverview } from "../lib/cluster.js";
import { h, update } from "../lib/dom.js";

/**
 * After an error the previous answer stays, below the page's error notice.
 * @template Value
 * @param {import("../lib/page.js").Page} page
 * @param {{region: Element, everyMs: number, load: (signal: AbortSignal) => Promise<Value>,
 *          view: (value: Value) => import("../lib/dom.js").Content}} options
 * @returns {{refresh: () => void, redraw: () => void}}
 */
export function liveRegion(page, { region, everyMs, load, view }) {
  /** @type {{value: Value} | null} */
  let latest = null;
  const redraw = () => {
    if (latest) update(region, view(latest.value));
  };
  // The names of the nodes may arrive after the answer.
  watchOverview(redraw, page.signal);
  const refresh = page.poll(async (signal) => {
    try {
      latest = { value: await load(signal) };
    } catch (error) {
      if (!latest && !signal.aborted) update(region, h("p", { class: "empty" }, "Not available."));
      throw error;
    }
    redraw();
  }, everyMs);
  return { refresh, redraw };
}

/** The reply, or null for NOT_FOUND. @template Reply @param {Promise<Reply>} reply */
export function ifFound(reply) {
  return reply.catch((error) => {
    if (error instanceof ApiError && error.code === "NOT_FOUND") return null;
    throw error;
  });
}
