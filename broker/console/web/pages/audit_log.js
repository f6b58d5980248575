// The ends of all nodes' audit logs, parsed and merged by time.

/**
 * @typedef {object} Entry
 * @property {string} key
 * @property {number} node
 * @property {number} number of its line
 * @property {number} at in ms; of an unreadable line, that of the line before it
 * @property {string} text the line
 * @property {Record<string, string> | null} fields null: unreadable
 */

const ENTRIES_MAX = 10_000;

/** @param {string} text @returns {Record<string, string> | null} */
function parse(text) {
  try {
    const fields = Object.fromEntries(Object.entries(JSON.parse(text)).map(([name, value]) =>
      [name, typeof value === "string" ? value : JSON.stringify(value)]));
    return Number.isNaN(Date.parse(fields.time)) ? null : fields;
  } catch {
    return null;
  }
}

export class AuditLog {
  /** The newest first. @type {Entry[]} */
  entries = [];
  /** The last readable line of each node. @type {Map<number, Entry>} */
  #last = new Map();

  /** Where the next request continues. */
  after() {
    return [...this.#last].map(([node, { number }]) => ({ node, number: String(number) }));
  }

  /** @param {v1.Line[]} lines */
  add(lines) {
    if (lines.length === 0) return;
    const known = new Set(this.entries.map(({ key }) => key));
    for (const { text, node, number } of lines) {
      const fields = parse(text);
      // A line that a crash cut off has the number of the next one.
      const key = `${node} ${number} ${fields ? "" : text.length}`;
      if (known.has(key)) continue;
      known.add(key);
      const at = fields ? Date.parse(fields.time) : this.#last.get(node)?.at ?? 0;
      const entry = { key, node, number: Number(number), at, text, fields };
      if (fields) this.#last.set(node, entry);
      this.entries.push(entry);
    }
    this.entries.sort((a, b) => b.at - a.at || a.node - b.node || b.number - a.number);
    this.entries.splice(ENTRIES_MAX);
  }

  /**
   * For each node, the entry since which no line is missing. Number 1 is the start of its log.
   * @returns {Entry[]}
   */
  reach() {
    const byKey = new Map(this.entries.map((entry) => [entry.key, entry]));
    return [...this.#last.values()].map((last) => {
      let oldest = last;
      for (let older; (older = byKey.get(`${last.node} ${oldest.number - 1} `));) oldest = older;
      return oldest;
    });
  }
}
