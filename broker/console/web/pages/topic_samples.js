// The numbers that live topics have had since the page was opened.

import { numbersOf } from "./topic_payload.js";

/** @typedef {{at: number, numbers: Map<string, number>}} Sample */

const SAMPLES_PER_TOPIC = 3600;
// A sample weighs as much as its numbers, and some more for itself.
const WEIGHT_MAX = 400_000;
const SAMPLE_WEIGHT = 4;

/** @param {Sample[]} samples */
function weightOf(samples) {
  return samples.reduce((sum, { numbers }) => sum + SAMPLE_WEIGHT + numbers.size, 0);
}

export class LiveSamples {
  /** @type {Map<string, Sample[]>} */
  #topics = new Map();
  #weight = 0;
  /** The topic whose samples are forgotten last. */
  favourite = "";

  /** @param {string} topic @param {v1.TopicValue} value */
  add(topic, value) {
    const sample = { at: Date.now(), numbers: numbersOf(value) };
    if (sample.numbers.size === 0) return;
    const samples = this.of(topic);
    this.#topics.set(topic, samples);
    samples.push(sample);
    this.#weight += weightOf([sample]);
    if (samples.length > SAMPLES_PER_TOPIC) this.#weight -= weightOf(samples.splice(0, 1));
    if (this.#weight > WEIGHT_MAX) this.#forgetOlderHalf();
  }

  /** The oldest first. @param {string} topic */
  of(topic) {
    return this.#topics.get(topic) ?? [];
  }

  #forgetOlderHalf() {
    for (const [topic, samples] of this.#topics) {
      if (topic === this.favourite && weightOf(samples) < WEIGHT_MAX / 2) continue;
      this.#weight -= weightOf(samples.splice(0, Math.ceil(samples.length / 2)));
      if (samples.length === 0) this.#topics.delete(topic);
    }
  }
}
