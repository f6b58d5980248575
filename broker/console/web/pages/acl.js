// The cluster's access control lists.

import { actionButton } from "../lib/action.js";
import { ApiError, call, messageOf } from "../lib/api.js";
import { quoratectl, withInput } from "../lib/command.js";
import { block, h, literal, update } from "../lib/dom.js";
import { count, plural } from "../lib/format.js";
import { href } from "../lib/page.js";
import { card, field, notice, region, table } from "../lib/widgets.js";
import { Pager, accessTabs, nameInput, reloadTwice } from "./access.js";
import { aclTestCard } from "./acl_test.js";

/** @typedef {import("../lib/action.js").Action} Action */
/** @typedef {{name: string, text: string}} List */

const EVERY_MS = 10_000;
const PAGE_SIZE = 5;
const ENDED_SHOWN = 100;
const RIGHTS_SHOWN = 10;
const EXAMPLE = `rules:
  - {allow: all, topic: "devices/\${username}/#"}
  - {allow: subscribe, topic: "devices/#", group: operators}
`;

/** @param {List} list */
function putCommand({ name, text }) {
  return withInput(quoratectl("acl put", [name || "NAME"]), text);
}

/**
 * Adds the line that a message of the form NAME:LINE: names.
 * @param {string} message
 * @param {List} list
 */
function withLine(message, { name, text }) {
  const number = message.startsWith(`${name}:`) ? parseInt(message.slice(name.length + 1), 10) : 0;
  const line = text.split("\n")[number - 1]?.trim();
  return line ? `${message}\nLine ${number}: ${line.slice(0, 200)}` : message;
}

/** "2 subscriptions of 1 connected client". @param {v1.AclReply} reply */
function ended(reply) {
  return `${reply.counted_all ? "" : "at least "}` +
    `${plural(reply.subscriptions_ended, "subscription")} of ` +
    plural(reply.clients_affected, "connected client");
}

/** What a dry run found. @param {v1.AclReply} reply */
function impact(reply) {
  const total = Number(reply.subscriptions_ended);
  const rows = reply.subscriptions.slice(0, ENDED_SHOWN);
  const summary = total === 0 && reply.counted_all
    ? notice("ok", "Dry run: no subscription of a connected client would end.")
    : notice("warning", `Dry run: this would end ${ended(reply)}. ` +
      (reply.counted_all ? "" : "The count is incomplete: a node did not answer in time or has " +
        "too many clients to check. ") +
      "A durable session's are suspended first; other clients are disconnected.");
  return [summary, rows.length > 0 && h("div", { class: "acl-ended" }, table({
    rows, empty: "", key: (row) => JSON.stringify([row.client_id, row.filter]),
    columns: [
      { title: "Client", cell: (row) => h("a", { href: href("client", { id: row.client_id }),
        target: "_blank" }, literal(row.client_id)) },
      { title: "User", cell: (row) => literal(row.user) },
      { title: "Subscription", cell: (row) => literal(row.filter) }],
  })), total > rows.length && h("p", { class: "muted" }, `And ${count(total - rows.length)} more.`),
  ...changedRights(reply)];
}

/** What the change opens, and whose rights it changes. @param {v1.AclReply} reply */
function changedRights(reply) {
  const shown = reply.rights.slice(0, RIGHTS_SHOWN);
  /** @param {string} verb @param {string[]} rights */
  const part = (verb, rights) => (rights.length > 0 ? ` ${verb} ${rights.join(", ")}.` : "");
  return [...reply.opens.map((line) => notice("warning", "This opens ", literal(line), ".")),
    h("p", { class: "muted" }, `${reply.counted_all ? "" : "At least "}` +
      `${plural(reply.clients_gaining, "connected client")} would gain rights, and ` +
      `${count(reply.clients_losing)} would lose some.`),
    ...shown.map((each) => h("p", { class: "muted" }, literal(each.client_id), ":",
      literal(part("Gains", each.gains) + part("Loses", each.loses)))),
    reply.rights.length > shown.length &&
      h("p", { class: "muted" }, "The command with --dry-run lists more of them.")];
}

/** @param {string} done @param {v1.AclReply} reply */
function outcome(done, reply) {
  return Number(reply.subscriptions_ended) > 0 ? `${done} This ended ${ended(reply)}.` : done;
}

/** Null if there is no such list. @param {string} name @param {AbortSignal} [signal] */
async function storedText(name, signal) {
  try {
    return (await call("Admin/AclGet", { name }, signal)).text;
  } catch (error) {
    if (error instanceof ApiError && error.code === "NOT_FOUND") return null;
    throw error;
  }
}

/** @param {List | null} old null: a new list @param {boolean} first @returns {Action} */
function putList(old, first) {
  const name = nameInput({ required: true, maxlength: 64, value: old?.name });
  const rules = h("textarea", { class: "acl-editor", required: true, rows: 8,
    spellcheck: "false", autocapitalize: "off" }, old?.text ?? EXAMPLE);
  const list = () => ({ name: name.value, text: rules.value.replace(/(?<!\n)$/, "\n") });
  return {
    title: old ? ["Edit the list ", literal(old.name)] : "Create a list",
    confirm: "Save list",
    fields: [
      ...(first ? [notice("info", "This is the first list. Once there are rules, every " +
        "publish and subscription that no rule allows is denied.")] : []),
      ...(old ? [] : [field("Name", name,
        "Letters, digits, “-”, “_” and “.”. Lists are checked in the order of their names.")]),
      field("Rules", rules, "YAML. A rule has allow or deny (publish, subscribe or all), and " +
        "optionally topic, user, group, anonymous, client_id, address, listener, qos, retain " +
        "and shared.")],
    command: () => putCommand(list()),
    previewOnRequest: true,
    preview: async () => {
      const tried = list();
      const reply = await call("Admin/AclPut", { ...tried, dry_run: true }).catch((error) => {
        throw new Error(withLine(messageOf(error), tried));
      });
      const conflict = await storedText(tried.name) !== (old?.text ?? null);
      return [conflict && notice("warning", old
        ? "This list has changed since you opened it. Saving overwrites that change."
        : "A list with this name exists. Saving replaces it."),
      ...reply.warnings.map((warning) => notice("warning", withLine(warning, tried))),
      ...impact(reply)];
    },
    run: async () => outcome(`Saved the list ${name.value}.`, await call("Admin/AclPut", list())),
  };
}

/** @param {string} name @returns {Action} */
function removeList(name) {
  return {
    title: ["Remove the list ", literal(name), "?"],
    confirm: "Remove list",
    danger: true,
    command: () => quoratectl("acl remove", [name]),
    preview: async () => {
      const reply = await call("Admin/AclRemove", { name, dry_run: true });
      return [...reply.warnings.map((warning) => notice("warning", `Note that ${warning}.`)),
      ...impact(reply)];
    },
    run: async () => outcome(`Removed the list ${name}.`, await call("Admin/AclRemove", { name })),
  };
}

/** With line numbers, by which verdicts and warnings name a rule. @param {string} text */
function numbered(text) {
  const shown = text.replace(/\n$/, "");
  return h("div", { class: "acl-text" },
    h("pre", { "aria-hidden": "true" }, shown.split("\n").map((_, at) => at + 1).join("\n")),
    block(shown));
}

class AclPage {
  #actions = h("div", { class: "row" });
  #lists = region();
  #pager = new Pager(PAGE_SIZE, () => this.reload());

  /** @param {import("../lib/page.js").Page} page */
  constructor(page) {
    page.show({ title: "Access", lead: "Who may connect, and which topics they may use." },
      accessTabs("ACL rules"),
      card({ title: "Access control lists", actions: this.#actions },
        h("p", { class: "muted" }, "A node checks its own ACL file (", h("code", {}, "auth.acl"),
          ", not shown here) and then these lists, from the top. The first matching rule " +
          "decides. Once there are rules, whatever no rule allows is denied, also after the " +
          "last list is removed, until ", h("code", {}, "quoratectl acl remove --open"), "."),
        this.#lists),
      aclTestCard(page));
    /** @type {() => void} */
    this.reload = page.poll((signal) => this.#load(signal), EVERY_MS);
  }

  /** @param {string} label @param {string} className @param {() => Action} make */
  #button(label, className, make) {
    return actionButton({ label, role: "admin", class: className },
      () => ({ ...make(), done: () => reloadTwice(this.reload) }));
  }

  /** @param {AbortSignal} signal */
  async #load(signal) {
    const { lists } = await call("Admin/AclList", {}, signal);
    const sections = [];
    for (const { name } of this.#pager.slice(lists)) {
      const text = await storedText(name, signal);
      if (text === null) continue;
      sections.push(h("section", { class: "acl-list", "data-key": `list ${name}` },
        h("header", { class: "row" }, h("h3", { class: "grow" }, literal(name)),
          this.#button("Edit", "small", () => putList({ name, text }, false)),
          this.#button("Remove", "small", () => removeList(name))),
        numbered(text)));
    }
    update(this.#actions,
      this.#button("Create list", "primary", () => putList(null, lists.length === 0)));
    update(this.#lists, sections, this.#pager.controls(lists.length),
      lists.length === 0 && h("p", { class: "empty" }, "The cluster has no lists. Unless a node " +
        "has an ACL file, its clients may publish and subscribe to every topic."));
  }
}

/** @param {import("../lib/page.js").Page} page */
export function render(page) {
  new AclPage(page);
}
