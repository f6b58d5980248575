// The dialog that imports a password file.

import { call } from "../lib/api.js";
import { quoratectl } from "../lib/command.js";
import { h } from "../lib/dom.js";
import { count, plural } from "../lib/format.js";
import { field, notice } from "../lib/widgets.js";
import { splitGroups } from "./access.js";

const BATCH_LINES = 2000;
// A request has up to 512 KiB, and a character up to three bytes.
const BATCH_CHARACTERS = 140_000;

/** @param {File} file */
async function textOf(file) {
  const data = new Uint8Array(await file.arrayBuffer());
  const encoding = { 0xff: "utf-16le", 0xfe: "utf-16be" }[data[0]] ?? "utf-8";
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(data);
  } catch (cause) {
    throw new Error("The file is not UTF-8. Save it as UTF-8.", { cause });
  }
}

/** @param {string} content */
function* batches(content) {
  let lines = [];
  let size = 0;
  for (const [at, text] of content.split(/\r\n?|\n/).entries()) {
    if (/^\s*(#|$)/.test(text)) continue;
    lines.push({ text, number: at + 1 });
    size += text.length;
    if (lines.length < BATCH_LINES && size < BATCH_CHARACTERS) continue;
    yield lines;
    lines = [];
    size = 0;
  }
  if (lines.length > 0) yield lines;
}

/** Counts the users by change. @param {string} text @param {string} file @param {boolean} dry_run */
async function send(text, file, dry_run) {
  /** @type {Record<string, number>} */
  const sums = { created: 0, updated: 0, unchanged: 0, demoted: 0 };
  for (const lines of batches(text)) {
    const { users } = await call("Admin/UserImport",
      { lines, file, dry_run, created_before: dry_run ? sums.created : 0 });
    for (const { change, groups, groups_before: before } of users) {
      ++sums[change];
      if (splitGroups(before).some((group) => !splitGroups(groups).includes(group))) ++sums.demoted;
    }
  }
  return sums;
}

/** @returns {import("../lib/action.js").Action} */
export function importUsers() {
  const chosen = h("input", { type: "file", required: true });
  const name = () => chosen.files?.[0]?.name ?? "FILE";
  let checked = "";
  return {
    title: "Import users",
    confirm: "Import",
    fields: [field("Password file", chosen, "One name:HASH or name:HASH:group,group on each " +
      "line, as mosquitto_passwd or quoratectl user generate --hashes writes them.")],
    command: () => quoratectl("user put", [], { file: name() }),
    preview: async () => {
      const file = chosen.files?.[0];
      const text = file ? await textOf(file) : "";
      const { created, updated, unchanged, demoted } = await send(text, name(), true);
      if (created + updated + unchanged === 0) throw new Error("The file has no users.");
      if (file === chosen.files?.[0]) checked = text;
      return [notice("info", `Dry run: ${plural(created, "user")} would be created, ` +
        `${count(updated)} updated and ${count(unchanged)} unchanged.`),
      updated > 0 && notice("warning", "The clients of updated users are disconnected."),
      demoted > 0 && notice("warning", `${plural(demoted, "user")} would lose a group.`)];
    },
    run: async () => {
      const { created, updated } = await send(checked, name(), false);
      return `Imported ${plural(created + updated, "user")}.`;
    },
  };
}
