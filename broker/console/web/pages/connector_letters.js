// A connector's dead letters, and the actions that make, redrive and purge them.

import { actionButton } from "../lib/action.js";
import { call, hasRole } from "../lib/api.js";
import { quoratectl } from "../lib/command.js";
import { h, literal } from "../lib/dom.js";
import { bytes, count, dateTime, plural } from "../lib/format.js";
import { href } from "../lib/page.js";
import { card, facts, field, notice, table } from "../lib/widgets.js";
import { muted } from "./client_parts.js";
import { payloadView, showMessage } from "./client_queue.js";

export const LETTERS_SHOWN = 20;
const KINDS = new Map([["in", "From the remote system"],
  ["partial", "In part; it cannot be redriven"]]);

/** @param {v1.DeadLetterShowReply} reply */
function letterView({ dead_letter: letter, payload, content_type: type, user_properties: pairs }) {
  if (!letter) return null;
  return [facts([
    ["Cause", literal(letter.cause)],
    ["Rejected", dateTime(letter.rejected_at)],
    letter.received_at !== "" && ["Received", dateTime(letter.received_at)],
    letter.client_id !== "" && ["Client", literal(letter.client_id)],
    letter.user !== "" && ["User", literal(letter.user)],
    ["QoS", `${letter.qos}${letter.retain ? ", retained" : ""}`],
    type !== "" && ["Content type", literal(type)],
    pairs.length > 0 && ["User properties",
      pairs.map(({ name, value }) => h("div", {}, literal(`${name}=${value}`)))],
  ]), payloadView(payload, Number(letter.bytes))];
}

/** @param {string} name @param {v1.DeadLetter} letter */
function showButton(name, { id, topic }) {
  const show = () => showMessage([`Dead letter ${id} on `, literal(topic)],
    quoratectl("connector dead-letters show", [name, id]),
    call("Connectors/DeadLetterShow", { name, id }).then(letterView));
  return h("button", { type: "button", class: "small", onclick: show }, "Show");
}

/** @param {string} name @param {string[]} ids none: all @param {() => void} done */
function redriveButton(name, ids, done) {
  const redrive = (dry_run = false) => call("Connectors/DeadLetterRedrive", { name, ids, dry_run });
  const button = ids.length ? { label: "Redrive", class: "small" } : { label: "Redrive all" };
  return actionButton({ ...button, role: "operate" }, () => ({
    title: `Redrive ${ids.length ? `dead letter ${ids}` : "the dead letters"} of ${name}`,
    confirm: "Redrive",
    command: () => quoratectl("connector dead-letters redrive", [name, ...ids]),
    preview: () => redrive(true).then(({ messages }) => notice("info",
      `${plural(messages, "dead letter")} will move to the end of the connector's queue. ` +
      "No other subscriber gets them.")),
    run: async () => {
      const { messages, left } = await redrive();
      const moved = `Redrove ${plural(messages, "dead letter")}.`;
      if (Number(left) === 0) return moved;
      done();
      throw new Error(`${moved} The queue has no room for ${count(left)} more. ` +
        "Repeat this when the lag has fallen.");
    },
    done,
  }));
}

/** @param {string} name @param {string[]} ids none: all @param {() => void} done */
function purgeButton(name, ids, done) {
  const purge = (dry_run = false) => call("Connectors/DeadLetterPurge", { name, ids, dry_run });
  const button = ids.length ? { label: "Purge", class: "small" } : { label: "Purge all" };
  return actionButton({ ...button, role: "admin" }, () => ({
    title: `Purge ${ids.length ? `dead letter ${ids}` : "the dead letters"} of ${name}`,
    confirm: "Purge",
    danger: true,
    command: () => quoratectl("connector dead-letters purge", [name, ...ids], { yes: true }),
    preview: () => purge(true).then(({ messages }) => notice("warning",
      `${plural(messages, "dead letter")} will be deleted. This cannot be undone.`)),
    run: () => purge().then(({ messages }) => `Deleted ${plural(messages, "dead letter")}.`),
    done,
  }));
}

/** @param {string} name @param {v1.ConnectorPartition[]} partitions @param {() => void} done */
export function skipButton(name, partitions, done) {
  return actionButton({ label: "Skip", role: "operate" }, () => {
    const waiting = partitions.filter(({ lag }) => Number(lag) > 0);
    const first = waiting.find(({ state }) => state === "retrying") ?? waiting[0];
    const choice = h("select", {}, partitions.map(({ partition }) => h("option",
      { value: partition, selected: partition === first?.partition }, `Partition ${partition}`)));
    // Of the dry run, so that a second click skips no other message.
    /** @type {{partition: number, through: string} | undefined} */
    let head;
    return {
      title: `Skip the first message of ${name}`,
      confirm: "Skip",
      fields: partitions.length > 1 ? [field("Queue", choice)] : [],
      command: () => quoratectl("connector skip", [name],
        { partition: partitions.length > 1 && choice.value }),
      preview: async () => {
        const partition = Number(choice.value);
        const reply = await call("Connectors/ConnectorSkip", { name, partition, dry_run: true });
        if (partition === Number(choice.value)) head = { partition, through: reply.through };
        return notice("info", `Message ${reply.through} on `, literal(reply.topic),
          " will become a dead letter, which can be redriven later.");
      },
      run: () => call("Connectors/ConnectorSkip", { name, ...head }).then((reply) =>
        (reply.dead_letter ? `Message ${reply.through} is dead letter ${reply.dead_letter}.`
          : `Message ${reply.through} has left the queue meanwhile, and was not skipped.`)),
      done,
    };
  });
}

/** @param {string} name @param {v1.DeadLetter[]} rows @param {() => void} done */
function letterTable(name, rows, done) {
  return table({
    columns: [
      { title: "ID", cell: ({ id }) => h("span", { class: "nowrap" }, id) },
      { title: "Rejected", optional: true, cell: (letter) => dateTime(letter.rejected_at) },
      { title: "Topic", cell: ({ topic, kind }) =>
        [literal(topic), KINDS.has(kind) && h("div", { class: "muted" }, KINDS.get(kind))] },
      { title: "Cause", optional: true, cell: ({ cause }) =>
        h("div", { class: "last-error" }, h("div", {}, literal(cause))) },
      { title: "Size", numeric: true, optional: true, cell: (letter) => bytes(letter.bytes) },
      { title: "Actions", cell: (letter) => h("div", { class: "row" },
        hasRole("inspect") && showButton(name, letter),
        letter.kind !== "partial" && redriveButton(name, [letter.id], done),
        purgeButton(name, [letter.id], done)) },
    ],
    rows, key: ({ id }) => id, empty: "There are no more dead letters." });
}

/**
 * @param {v1.Connector} connector
 * @param {{page: v1.DeadLetterListReply | Error | null, after: string}} listed no page: it has none
 * @param {{refresh: () => void, turn: (after: string) => void}} list
 */
export function lettersCard(connector, { page, after }, { refresh, turn }) {
  const { name, dead_letters_kept: kept, dead_letters_dropped: dropped } = connector;
  const turnButton = (/** @type {string} */ label, /** @type {string} */ to) => h("button",
    { type: "button", class: "small", "data-key": label, onclick: () => turn(to) }, label);
  const any = Number(kept) > 0;
  return card({ title: "Dead letters",
    actions: any && [redriveButton(name, [], refresh), purgeButton(name, [], refresh)] },
  Number(dropped) > 0 && notice("warning",
    `Limits have dropped the oldest ${plural(dropped, "dead letter")}. `,
    h("a", { href: href("runbook", { alert: "QuorateConnectorDeadLetterDrops" }) }, "What to do")),
  page === null && h("p", { class: "empty" }, "No dead letters are kept."),
  page instanceof Error && notice("warning", `The dead letters are not known: ${page.message}`),
  page && !(page instanceof Error) && [
    h("div", { class: "dead-letters" }, letterTable(name, page.dead_letters, refresh)),
    h("div", { class: "row" },
      muted(`${plural(kept, "dead letter")} of ${bytes(connector.dead_letters_kept_bytes)}`),
      after !== "" && turnButton("First page", ""),
      page.next !== "" && turnButton("Next page", page.next))]);
}
