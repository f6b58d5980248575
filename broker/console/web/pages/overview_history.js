// The samples of ClusterHistory that the page has collected.

import { call } from "../lib/api.js";

// A node may add its part to the latest samples after they were first read.
const REREAD_SAMPLES = 3;

export class History {
  /** The oldest first. @type {v1.HistorySample[]} */
  samples = [];
  intervalMs = 0;
  /** Null until the first reply. @type {number | null} */
  windowSeconds = null;
  /** @type {number[]} */
  #silent = [];
  #rereadAll = false;

  /** @param {AbortSignal} signal */
  async load(signal) {
    const after = this.#rereadAll ? undefined : this.samples.at(-1 - REREAD_SAMPLES)?.at_ms;
    const reply = await call("Overview/ClusterHistory", { after_ms: after ?? "0" }, signal);
    // A node that answers again may bring the samples of the time when it did not.
    const silent = reply.missing.map(({ node }) => node);
    this.#rereadAll = this.#silent.some((node) => !silent.includes(node));
    this.#silent = silent;
    this.intervalMs = reply.interval_ms;
    this.windowSeconds = reply.window_seconds;

    // A node's samples end with its process, so an earlier reading can be the more complete one.
    const byTime = new Map(this.samples.map((sample) => [sample.at_ms, sample]));
    for (const sample of reply.samples) {
      const known = byTime.get(sample.at_ms);
      if (!known || sample.missing.length <= known.missing.length) byTime.set(sample.at_ms, sample);
    }
    this.samples = [...byTime.values()].sort((a, b) => Number(a.at_ms) - Number(b.at_ms));
    this.samples = this.latest(reply.window_seconds);
  }

  /** Measured from the newest sample, as the browser's clock may differ. @param {number} seconds */
  latest(seconds) {
    const from = Number(this.samples.at(-1)?.at_ms) - seconds * 1000;
    return this.samples.filter((sample) => Number(sample.at_ms) >= from);
  }

  /**
   * With a gap wherever samples are lacking.
   * @param {v1.HistorySample[]} samples
   * @param {(sample: v1.HistorySample) => number | null} value
   * @returns {import("../lib/chart.js").Point[]}
   */
  points(samples, value) {
    return samples.flatMap((sample, at) => {
      const x = Number(sample.at_ms);
      const point = { x, y: value(sample), partial: sample.missing.length > 0 };
      const gap = at > 0 && x - Number(samples[at - 1].at_ms) > 1.5 * this.intervalMs;
      return gap ? [{ x: x - this.intervalMs, y: null }, point] : [point];
    });
  }
}
