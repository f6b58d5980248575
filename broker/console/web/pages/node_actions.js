// Drain, undrain, remove and forget.

import { actionButton } from "../lib/action.js";
import { call, messageOf } from "../lib/api.js";
import { quoratectl } from "../lib/command.js";
import { h, literal, sentence } from "../lib/dom.js";
import { plural } from "../lib/format.js";
import { field, notice } from "../lib/widgets.js";

/**
 * @typedef {object} Target
 * @property {v1.Node} node
 * @property {v1.NodeOverview} [own]
 * @property {string} operand names the node in a command
 * @property {boolean} self it serves this console
 * @property {() => void} changed
 */
/** @typedef {import("../lib/action.js").Action} Action */

// The server allows 512 bytes.
const NOTE_LENGTH = 170;

/** @param {string} outcome @param {string | false} [warning] */
function rehearsed(outcome, warning) {
  return [h("p", {}, h("strong", {}, "Dry run: "), sentence(outcome)),
    warning && notice("warning", warning)];
}

/** @param {string} placeholder */
function noteField(placeholder) {
  const input = h("input", { type: "text", maxlength: NOTE_LENGTH, placeholder });
  return { input, element: field("Note", input, "Optional. It is shown with the node's state.") };
}

/** @param {v1.Node} node @param {v1.NodeOverview} [own] */
function handOver(node, own) {
  const clients = own?.answered ? plural(own.clients, "client") : "its clients";
  return `${node.name} would hand over the lead of ${plural(node.leads, "group")} and ` +
    `disconnect ${clients}.`;
}

/** @param {Target} target @returns {Action} */
function drain({ node, own, operand, self, changed }) {
  const note = noteField("kernel upgrade");
  const send = (/** @type {boolean} */ dry_run) =>
    call("Admin/NodeDrain", { node: operand, note: note.input.value, dry_run });
  return {
    title: ["Drain ", literal(node.name)], confirm: "Drain node", fields: [note.element],
    notPreviewed: [note.input],
    command: () => quoratectl("node drain", [operand], { note: note.input.value }),
    preview: async () => rehearsed(
      `${handOver((await send(true)).node ?? node, own)} It keeps its replicas, and takes no ` +
        "clients until it is undrained.",
      self && "This node serves this console. The console keeps running, but a load balancer " +
        "that checks readiness will stop sending you to it."),
    run: () => send(false).then(() => `${node.name} is draining.`),
    done: changed,
  };
}

/** @param {Target} target @returns {Action} */
function undrain({ node, operand, changed }) {
  const send = (/** @type {boolean} */ dry_run) =>
    call("Admin/NodeUndrain", { node: operand, dry_run });
  return {
    title: [node.state === "leaving" ? "Cancel the removal of " : "Undrain ", literal(node.name)],
    confirm: node.state === "leaving" ? "Keep node" : "Undrain node",
    command: () => quoratectl("node undrain", [operand]),
    preview: () => send(true).then(() => rehearsed(
      `${node.name} would take clients and lead groups again. Clients that have moved to other ` +
        "nodes stay there until they reconnect.")),
    run: () => send(false).then(() => `${node.name} is active again.`),
    done: changed,
  };
}

/** @param {Target} target @returns {Action} */
function remove({ node, own, operand, self, changed }) {
  const note = noteField("hardware retired");
  const force = h("input", { type: "checkbox" });
  const offer = h("label", { class: "row", hidden: true }, force, "Force: accept fewer replicas");
  // By ID: a new node may take over the name while the dialog is open.
  const send = (/** @type {boolean} */ dry_run) => call("Admin/NodeDecommission",
    { node: String(node.id), note: note.input.value, force: force.checked, dry_run });
  const preview = async () => {
    const reply = await send(true).catch((error) => {
      if (messageOf(error).includes("--force")) offer.hidden = false;
      throw error;
    });
    const replicas = plural((reply.node ?? node).replicas, "replica");
    const warnings = [
      force.checked && "Shards may be left with fewer replicas, and tolerate fewer failures.",
      self && "This node serves this console, which ends with it. Follow the removal in the " +
        "console of another node."];
    return rehearsed(node.running
      ? `${handOver(reply.node ?? node, own)} When it has given up its ${replicas}, it leaves ` +
        "the cluster for good and its process exits."
      : `${node.name} would give up ${replicas}, which other nodes rebuild. It cannot rejoin ` +
        "with its present data.", warnings.filter(Boolean).join(" "));
  };
  return {
    title: ["Remove ", literal(node.name)], confirm: "Remove node", danger: true,
    fields: [note.element, offer], notPreviewed: [note.input], preview,
    command: () => quoratectl("node remove", [operand],
      { note: note.input.value, force: force.checked, yes: true }),
    run: () => send(false).then(() => `${node.name} is leaving the cluster.`),
    done: changed,
  };
}

/** @param {Target} target @returns {Action} */
function forget({ node, operand, changed }) {
  const send = (/** @type {boolean} */ dry_run) =>
    call("Admin/NodeForget", { node: String(node.id), dry_run });
  return {
    title: ["Forget ", literal(node.name)], confirm: "Forget node", danger: true,
    command: () => quoratectl("node forget", [operand], { yes: true }),
    preview: () => send(true).then(() =>
      rehearsed(`The record of ${node.name} would be deleted. The node holds no replicas.`)),
    run: () => send(false).then(() => `The record of ${node.name} is deleted.`),
    done: changed,
  };
}

/** The buttons of the actions that the node's state allows. @param {Target} target */
export function nodeActions(target) {
  const { state, running, unreachable, replicas, replaced_by: replacedBy } = target.node;
  /** @param {string} label @param {v1.Role} role @param {(target: Target) => Action} make */
  const button = (label, role, make) =>
    actionButton({ label, role, class: "small" }, () => make(target));
  return [
    state === "active" && button("Drain", "operate", drain),
    state === "draining" && !replacedBy && button("Undrain", "operate", undrain),
    state === "leaving" && !replacedBy && button("Cancel removal", "operate", undrain),
    (state === "active" || state === "draining") && button("Remove", "admin", remove),
    !running && !unreachable && replicas === 0 && button("Forget", "admin", forget),
  ];
}
