// Figures for people. The API sends 64-bit integers as strings.

const WHOLE = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });
const SHORT = new Intl.NumberFormat("en", { maximumSignificantDigits: 3 });
const BYTE_UNITS = ["B", "KiB", "MiB", "GiB", "TiB"];
/** @type {[number, string][]} */
const TIME_UNITS = [[86400, "d"], [3600, "h"], [60, "min"], [1, "s"]];

/** @param {number | string} value */
export function count(value) {
  return WHOLE.format(Number(value));
}

/** With up to three significant digits below 100. @param {number} value */
export function decimal(value) {
  return (Math.abs(value) < 100 ? SHORT : WHOLE).format(value);
}

/** "1 node", "2 nodes". @param {number | string} value @param {string} noun */
export function plural(value, noun) {
  return `${count(value)} ${noun}${Number(value) === 1 ? "" : "s"}`;
}

/** @param {number | string} value */
export function bytes(value) {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(1, Number(value))) / 10));
  return `${decimal(Number(value) / 1024 ** power)} ${BYTE_UNITS[power]}`;
}

/** "3 h 5 min". @param {number | string} seconds */
export function duration(seconds) {
  const total = Math.max(0, Math.round(Number(seconds)));
  const first = TIME_UNITS.findIndex(([size]) => total >= size);
  if (first < 0) return "0 s";
  const [[size, unit], smaller] = TIME_UNITS.slice(first);
  const rest = smaller ? Math.floor((total % size) / smaller[0]) : 0;
  return `${Math.floor(total / size)} ${unit}${rest ? ` ${rest} ${smaller[1]}` : ""}`;
}

/** The local time of day. @param {string | number} at RFC 3339, or milliseconds */
export function time(at) {
  return new Date(at).toLocaleTimeString("en-GB");
}

/** The local date and time. @param {string | number} at RFC 3339, or milliseconds */
export function dateTime(at) {
  return `${new Date(at).toLocaleDateString("sv")} ${time(at)}`;
}

/** @param {string} base64 */
export function fromBase64(base64) {
  return Uint8Array.from(atob(base64), (character) => character.charCodeAt(0));
}

/** @param {Uint8Array} data */
export function toBase64(data) {
  return btoa(Array.from(data, (byte) => String.fromCharCode(byte)).join(""));
}

/** Shortens a text without splitting a character. @param {string} text @param {number} length */
export function shortened(text, length) {
  return text.length <= length ? text : `${text.slice(0, length).replace(/\p{Cs}$/u, "")}…`;
}
