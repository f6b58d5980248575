// Keeps one TopicWatch running while it is wanted and the tab is visible.

import { messageOf, stream } from "../lib/api.js";

const RETRY_MIN_MS = 1000;
const RETRY_MAX_MS = 60_000;
// Each attempt is audited, so a watch that fails soon after it began keeps backing off.
const STABLE_MS = 30_000;

export class Watch {
  /** @type {"off" | "connecting" | "live" | "failed"} */
  state = "off";
  error = "";
  /** @type {Partial<v1.TopicWatchRequest> | null} */
  #request = null;
  #run = new AbortController();
  #retryMs = RETRY_MIN_MS;
  #timer = 0;

  /**
   * @param {{began: () => void, reply: (reply: v1.TopicWatchReply) => void,
   *          changed: () => void}} listener
   * @param {AbortSignal} signal
   */
  constructor(listener, signal) {
    this.listener = listener;
    this.signal = signal;
    document.addEventListener("visibilitychange", () => this.#restart(), { signal });
  }

  /** @param {Partial<v1.TopicWatchRequest> | null} request null stops it */
  set(request) {
    if (JSON.stringify(request) === JSON.stringify(this.#request)) return;
    [this.#request, this.#retryMs] = [request, RETRY_MIN_MS];
    this.#restart();
  }

  /** @param {Watch["state"]} state */
  #enter(state) {
    this.state = state;
    this.listener.changed();
  }

  #restart() {
    clearTimeout(this.#timer);
    this.#run.abort();
    this.#run = new AbortController();
    if (!this.#request || document.hidden || this.signal.aborted) return this.#enter("off");
    if (this.state !== "failed") this.#enter("connecting");
    this.#read(this.#request, AbortSignal.any([this.signal, this.#run.signal]));
  }

  /** @param {Partial<v1.TopicWatchRequest>} request @param {AbortSignal} signal */
  async #read(request, signal) {
    const startedAt = Date.now();
    let error = "the node ended the watch";
    try {
      for await (const reply of stream("Shards/TopicWatch", request, signal)) {
        if (signal.aborted) return;
        if (this.state !== "live") {
          this.listener.began();
          this.#enter("live");
        }
        this.listener.reply(reply);
      }
    } catch (thrown) {
      error = messageOf(thrown);
    }
    if (signal.aborted) return;
    if (this.state === "live" && Date.now() - startedAt > STABLE_MS) this.#retryMs = RETRY_MIN_MS;
    this.#timer = setTimeout(() => this.#restart(), this.#retryMs);
    this.#retryMs = Math.min(RETRY_MAX_MS, this.#retryMs * 2);
    this.error = error.replace(/\.$/, "");
    this.#enter("failed");
  }
}
