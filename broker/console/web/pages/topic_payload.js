// Decodes payloads for people, and finds the numbers in them.

import { fromBase64, shortened } from "../lib/format.js";

/** @typedef {Pick<v1.TopicValue, "preview" | "text" | "bytes" | "sparkplug" | "metrics">} Payload */

const TEXT_BYTES_MAX = 256 * 1024;
const HEX_BYTES_MAX = 4096;
const INDENT_MAX = 20;
const NUMBERS_MAX = 2000;
const PATH_LENGTH_MAX = 200;
const JSON_TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s"{}[\],:]+/gs;
const NUMBER = /^\s*[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?\s*$/i;

/** undefined if it is not JSON. @param {string} text @returns {unknown} */
function parsed(text) {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** Works on tokens, since parsing would round large numbers. @param {string} json valid */
function indented(json) {
  let depth = 0;
  const newLine = () => `\n${"  ".repeat(Math.min(depth, INDENT_MAX))}`;
  return (json.match(JSON_TOKEN) ?? []).map((token) => {
    if (token === "{" || token === "[") depth += 1;
    if (token === "}" || token === "]") depth -= 1;
    if (token === "{" || token === "[" || token === ",") return token + newLine();
    if (token === "}" || token === "]") return newLine() + token;
    return token === ":" ? ": " : token;
  }).join("");
}

/** null for binary data. @param {Uint8Array} data @param {boolean} cut within a character, maybe */
function textOf(data, cut) {
  // Some devices end their lines with one CR.
  const controls = data.filter((byte, at) => (byte === 13 ? data[at + 1] === 13
    : byte === 127 || (byte < 32 && byte !== 9 && byte !== 10))).length;
  if (controls * 10 > data.length) return null;
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(data, { stream: cut });
  } catch {
    return null;
  }
}

/** @param {Uint8Array} data */
function hex(data) {
  return Array.from(data, (byte) => byte.toString(16).padStart(2, "0")).join(" ");
}

/** @param {Uint8Array} data */
function hexDump(data) {
  return Array.from({ length: Math.ceil(data.length / 16) }, (_, line) => {
    const part = data.subarray(line * 16, line * 16 + 16);
    return `${(line * 16).toString(16).padStart(4, "0")}  ${hex(part)}`;
  }).join("\n");
}

/** @param {string} base64 @param {number} bytes a limit, which is met roughly */
function head(base64, bytes) {
  return fromBase64(base64.slice(0, Math.ceil(bytes / 3) * 4));
}

/** One that the server has not decoded. @param {string} preview base64 @param {string} bytes */
export function plainPayload(preview, bytes) {
  const text = Number(bytes) > TEXT_BYTES_MAX ? null : textOf(fromBase64(preview), false);
  return { preview, bytes, text: text ?? "", sparkplug: false, metrics: [] };
}

/** `bytes` of the result is how much of the payload it shows. @param {Payload} value */
export function decode(value) {
  const data = head(value.preview, TEXT_BYTES_MAX).subarray(0, TEXT_BYTES_MAX);
  const cut = data.length < Number(value.bytes);
  const text = textOf(data, cut);
  if (text === null) {
    const shown = data.subarray(0, HEX_BYTES_MAX);
    return { kind: "Binary", text: hexDump(shown), bytes: shown.length };
  }
  const isJson = !cut && /^\s*[{[]/.test(text) && parsed(text) !== undefined;
  return { kind: isJson ? "JSON" : "Text", text: isJson ? indented(text) : text,
    bytes: data.length };
}

/** Whether a preview lacks a part of its payload. @param {Payload} value */
export function isCut({ preview, bytes, sparkplug }) {
  return !sparkplug && Math.floor(preview.replace(/=+$/, "").length * 3 / 4) < Number(bytes);
}

/** @param {v1.SparkplugMetric} metric */
export function metricName({ name, aliased, alias }) {
  return name || (aliased ? `(alias ${alias})` : "(no name)");
}

/** One line for a row of the tree; empty without a payload. @param {Payload} value */
export function summary(value) {
  if (value.sparkplug) {
    return shortened(value.metrics.slice(0, 8)
      .map((metric) => `${metricName(metric)}=${metric.value.slice(0, 120)}`).join(", "), 120);
  }
  const data = head(value.preview, 256);
  const text = textOf(data, data.length < Number(value.bytes));
  return shortened(text?.replace(/[\t\r\n ]+/g, " ") ?? hex(data), 120);
}

/** @param {unknown} value @param {string} path @param {Map<string, number>} found */
function collectNumbers(value, path, found) {
  if (found.size >= NUMBERS_MAX || path.length > PATH_LENGTH_MAX) return;
  if (typeof value === "object" && value !== null) {
    for (const [key, each] of Object.entries(value)) {
      const plain = !Array.isArray(value) && /^[^.[\]]+$/.test(key);
      const step = plain ? `.${key}` : `[${Array.isArray(value) ? key : JSON.stringify(key)}]`;
      collectNumbers(each, path === "" && plain ? key : path + step, found);
    }
  } else if (typeof value === "string" ? NUMBER.test(value) : value !== null) {
    if (Number.isFinite(Number(value))) found.set(path, Number(value));
  }
}

/**
 * The numbers and booleans of a value, by JSON path or metric; "" is the payload itself.
 * @param {Payload} value
 */
export function numbersOf(value) {
  /** @type {Map<string, number>} */
  const found = new Map();
  for (const metric of value.metrics) {
    if (/^[[{"]/.test(metric.value)) continue;
    collectNumbers(parsed(metric.value), metricName(metric), found);
  }
  if (value.sparkplug || isCut(value)) return found;
  collectNumbers(parsed(value.text) ?? value.text, "", found);
  return found;
}
