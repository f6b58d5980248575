// The points that the user has ticked while browsing, and their YAML.

/** @typedef {v1.ConnectorBrowseReply_Entry} Entry */

const STEM_LENGTH = 56; // leaves room for a number in the 64 characters of a name
const PLAIN_NAME = /^(?!(?:null|true|false|yes|no|on|off|y|n)$)[a-z]/i;
const INVISIBLE = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]|(?! )\p{Zs}/gu;

/** Inside quotes YAML reads an escape as the character, so it can be seen. @param {string} line */
function visible(line) {
  return line.replace(INVISIBLE, (character) => {
    const digits = (character.codePointAt(0) ?? 0).toString(16);
    return digits.length > 4 ? `\\U${digits.padStart(8, "0")}` : `\\u${digits.padStart(4, "0")}`;
  });
}

export class TickedPoints {
  /**
   * The names by device and keys. A point that is listed in several places is ticked in all.
   * @type {Map<string, Map<string, string>>}
   */
  #devices = new Map();

  get size() {
    return [...this.#devices.values()].reduce((sum, points) => sum + points.size, 0);
  }

  /** @param {Entry} entry */
  has({ device, point_keys: keys }) {
    return this.#devices.get(device)?.has(keys) ?? false;
  }

  /** @param {Entry} entry */
  toggle({ device, point_keys: keys, point_name: wanted }) {
    const points = this.#devices.get(device) ?? new Map();
    if (!points.delete(keys)) {
      // The server's names are unique only within one listing.
      const taken = new Set(points.values());
      let name = wanted;
      for (let n = 2; taken.has(name); ++n) name = `${wanted.slice(0, STEM_LENGTH)}_${n}`;
      points.set(keys, name);
    }
    if (points.size > 0) this.#devices.set(device, points);
    else this.#devices.delete(device);
  }

  /** As `quoratectl connector browse --points` prints it. */
  yaml() {
    return [...this.#devices].flatMap(([device, points]) => [
      ...(this.#devices.size > 1 ? [`# device ${device}`] : []),
      ...[...points].map(([keys, name]) =>
        `- {name: ${PLAIN_NAME.test(name) ? name : `"${name}"`}, ${keys}}`),
    ].map((line) => `${" ".repeat(device ? 12 : 8)}${visible(line)}\n`)).join("");
  }
}
