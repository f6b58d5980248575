// What the three pages of topics share.

import { h } from "../lib/dom.js";
import { href } from "../lib/page.js";
import { tabs } from "../lib/widgets.js";

/** @param {string} current */
export function topicTabs(current) {
  return tabs([["Topics", href("topics")], ["Explain delivery", href("explain")],
    ["Trace", href("trace")]], current);
}

/** An input for a name. It keeps the line breaks of its initial value, which inputs drop. */
export class NameInput {
  #initial;
  #shown;

  /** @param {string | null} initial @param {import("../lib/dom.js").Props} [props] */
  constructor(initial, props = {}) {
    this.#initial = initial ?? "";
    this.element = h("input", { value: this.#initial, spellcheck: "false", autocomplete: "off",
      autocapitalize: "off", ...props });
    this.#shown = this.element.value;
  }

  get value() {
    return this.element.value === this.#shown ? this.#initial : this.element.value;
  }
}

/**
 * Returns a function that has `draw` called soon, and at most once in `everyMs`.
 * @param {() => void} draw @param {number} everyMs @param {AbortSignal} signal
 */
export function throttled(draw, everyMs, signal) {
  let timer = 0;
  let drawnAt = -Infinity;
  return () => {
    timer ||= setTimeout(() => {
      timer = 0;
      if (!signal.aborted) draw();
      drawnAt = performance.now();
    }, Math.max(0, drawnAt + everyMs - performance.now()));
  };
}
