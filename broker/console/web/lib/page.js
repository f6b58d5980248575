// What the router gives a page, and how pages link to each other.

import { messageOf } from "./api.js";
import { h, update } from "./dom.js";
import { notice } from "./widgets.js";

const SLOW_MS = 10_000;

/** A link within the console. @param {string} name @param {Record<string, string>} [params] */
export function href(name, params = {}) {
  const query = new URLSearchParams(params).toString();
  return `#/${name}${query ? `?${query}` : ""}`;
}

/** Lives until the user leaves the page. */
export class Page {
  /** @type {Map<unknown, string>} */
  #errors = new Map();
  #errorRegion = h("div", { class: "stack page-errors" });

  /** @param {string} name @param {URLSearchParams} params @param {AbortSignal} signal */
  constructor(name, params, signal) {
    this.name = name;
    this.params = params;
    /** Pass it to every call. */
    this.signal = signal;
    this.root = h("div", { class: "stack page", "data-page": name });
  }

  /**
   * Shows the page's frame, once.
   * @param {{title: string | Node, lead?: import("./dom.js").Content,
   *          actions?: import("./dom.js").Content}} head
   * @param {...Node} sections
   */
  show({ title, lead, actions }, ...sections) {
    const heading = h("h1", { tabindex: -1 }, title);
    document.title = `${heading.textContent.slice(0, 60)} · Quorate`;
    this.root.append(
      h("header", { class: "page-head" }, h("div", {}, heading, lead ? h("p", {}, lead) : null),
        h("div", { class: "row" }, actions)),
      this.#errorRegion, ...sections);
  }

  /** Keeps state in the address without showing the page anew. @param {Record<string, string>} to */
  remember(to) {
    for (const [key, value] of Object.entries(to)) {
      if (value) this.params.set(key, value);
      else this.params.delete(key);
    }
    history.replaceState(null, "", href(this.name, Object.fromEntries(this.params)));
  }

  /** Shows or, with null, withdraws an error. @param {unknown} source @param {unknown} error */
  report(source, error) {
    if (error === null) this.#errors.delete(source);
    else this.#errors.set(source, messageOf(error));
    update(this.#errorRegion,
      [...new Set(this.#errors.values())].map((text) => notice("critical", text)));
  }

  /**
   * Runs `load` now, and again `everyMs` after each end while the tab is visible. Its error is shown
   * until it succeeds.
   * @param {(signal: AbortSignal) => Promise<void>} load
   * @param {number} everyMs Infinity: only when asked
   * @returns {() => void} cancels a running `load` and runs it again
   */
  poll(load, everyMs) {
    let timer = 0;
    let current = new AbortController();
    let missed = false;
    const run = async () => {
      clearTimeout(timer);
      current.abort();
      current = new AbortController();
      const signal = AbortSignal.any([this.signal, current.signal]);
      if (signal.aborted) return;
      const slow = setTimeout(() => signal.aborted || this.report(load,
        "The node is slow to answer. What this page shows may be out of date."), SLOW_MS);
      const error = await load(signal).then(() => null, (thrown) => thrown);
      clearTimeout(slow);
      if (signal.aborted) return;
      this.report(load, error);
      if (everyMs === Infinity) return;
      timer = setTimeout(() => (document.hidden ? (missed = true) : run()), everyMs);
    };
    document.addEventListener("visibilitychange", () => {
      if (document.hidden || !missed) return;
      missed = false;
      run();
    }, { signal: this.signal });
    run();
    return run;
  }
}
