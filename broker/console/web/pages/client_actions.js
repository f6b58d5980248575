// What an administrator can do to one client. All of these methods take the ID literally.

import { actionButton } from "../lib/action.js";
import { call } from "../lib/api.js";
import { nodeName } from "../lib/cluster.js";
import { quoratectl } from "../lib/command.js";
import { h, shortLiteral } from "../lib/dom.js";
import { plural } from "../lib/format.js";
import { field, notice } from "../lib/widgets.js";
import { banEnd } from "./client_parts.js";

const BAN_LENGTHS = [
  { flag: "10m", seconds: 600, label: "10 minutes" },
  { flag: "1h", seconds: 3600, label: "1 hour" },
  { flag: "1d", seconds: 86_400, label: "1 day" },
  { flag: "7d", seconds: 604_800, label: "7 days" },
  { flag: "30d", seconds: 2_592_000, label: "30 days" },
  { flag: "", seconds: 0, label: "Indefinite" },
];

/** A sentence around a client ID. @param {string} before @param {string} id */
function about(before, id, after = "") {
  return h("span", {}, before, shortLiteral(id), after);
}

/** @param {v1.Client} client @param {() => void} done */
export function kickButton({ client_id: id, durable }, done) {
  const kick = (dry_run = false) => call("Admin/ClientDisconnect", { client_id: id, dry_run });
  return actionButton({ label: "Kick", role: "operate" }, () => ({
    title: about("Kick ", id),
    confirm: "Kick",
    command: () => quoratectl("client kick", [id]),
    preview: async () => notice("info",
      `Its connection to ${nodeName((await kick(true)).node)} will be closed. ` +
      (durable ? "Its session and queue stay. " : "Its session ends with the connection. ") +
      "It may reconnect at once; ban it to keep it out."),
    run: () => kick().then(() => about("", id, " was disconnected.")),
    done,
  }));
}

/** @param {string | null} known null: the dialog asks for the ID @param {() => void} done */
export function banButton(known, done) {
  const button = known === null ? { label: "Ban a client", class: "primary" } : { label: "Ban" };
  return actionButton({ ...button, role: "operate" }, () => {
    const typed = h("input", { required: true, autocomplete: "off", spellcheck: "false" });
    const length = h("select", {}, BAN_LENGTHS.map(({ flag, label }) =>
      h("option", { value: flag, selected: flag === "1h" }, label)));
    const id = () => known ?? typed.value;
    const ban = (dry_run = false) => call("Nodes/ClientBan",
      { client_id: id(), seconds: BAN_LENGTHS[length.selectedIndex].seconds, dry_run });
    return {
      title: known === null ? "Ban a client" : about("Ban ", known),
      confirm: "Ban",
      danger: true,
      fields: [
        ...(known === null
          ? [field("Client ID", typed, "The exact ID; * is not a wildcard.")] : []),
        field("Length", length)],
      command: () => quoratectl("client ban", [id() || "CLIENT"], { for: length.value }),
      previewOnRequest: known === null,
      preview: async () => notice("warning", about("", id(),
        ` will be disconnected, and refused on all nodes ${banEnd(await ban(true))}. ` +
        "A durable session stays until it expires.")),
      run: () => ban().then((made) => about("", made.client_id, ` is banned ${banEnd(made)}.`)),
      done,
    };
  });
}

/** @param {string} id @param {() => void} done @param {string} [className] */
export function unbanButton(id, done, className) {
  const unban = (dry_run = false) => call("Nodes/ClientUnban", { client_id: id, dry_run });
  return actionButton({ label: "Unban", role: "operate", class: className }, () => ({
    title: about("Unban ", id),
    confirm: "Unban",
    command: () => quoratectl("client unban", [id]),
    preview: () => unban(true).then(() =>
      notice("info", "The ban will be lifted on all nodes, and the client may connect again.")),
    run: () => unban().then(() => about("", id, " may connect again.")),
    done,
  }));
}

/** @param {string} id @param {() => void} done */
export function purgeButton(id, done) {
  const purge = (dry_run = false) => call("Shards/QueuePurge", { name: id, dry_run });
  const kept = (/** @type {v1.RemoveReply} */ reply) => (Number(reply.kept) === 0 ? ""
    : ` The queue keeps ${plural(reply.kept, "message")} that may have been sent already.`);
  return actionButton({ label: "Purge queue", role: "admin" }, () => ({
    title: about("Purge the queue of ", id),
    confirm: "Purge queue",
    danger: true,
    command: () => quoratectl("queue purge", [id], { yes: true }),
    preview: () => purge(true).then((reply) => notice("warning",
      `${plural(reply.removed, "message")} will be deleted, and any that arrive until you ` +
      `confirm. This cannot be undone.${kept(reply)}`)),
    run: () => purge().then((reply) =>
      `Deleted ${plural(reply.removed, "message")}.${kept(reply)}`),
    done,
  }));
}

/** @param {v1.Client} client @param {boolean} hasWill @param {() => void} done */
export function deleteButton(client, hasWill, done) {
  const id = client.client_id;
  const remove = (dry_run = false) => call("Shards/SessionDelete", { name: id, dry_run });
  // The queue of a session that is not durable is on its node, and the dry run does not count it.
  const queued = (/** @type {v1.RemoveReply} */ reply) =>
    plural(client.durable ? reply.removed : client.queued, "queued message");
  return actionButton({ label: "Delete session", role: "admin" }, () => ({
    title: about("Delete the session of ", id),
    confirm: "Delete session",
    danger: true,
    command: () => quoratectl("session delete", [id], { yes: true }),
    preview: () => remove(true).then((reply) => notice("warning",
      `The session will be deleted with ${plural(client.subscriptions, "subscription")} and ` +
      `${queued(reply)}. ${client.node ? "The client will be disconnected. " : ""}` +
      `${hasWill ? "Its will is published. " : ""}This cannot be undone.`)),
    run: () => remove().then(() => about("The session of ", id, " was deleted.")),
    done,
  }));
}
