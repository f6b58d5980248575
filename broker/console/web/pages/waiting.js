// Messages that wait: declared queues, delayed messages, and commands to single devices.

import { actionButton } from "../lib/action.js";
import { call } from "../lib/api.js";
import { quoratectl } from "../lib/command.js";
import { h, literal } from "../lib/dom.js";
import { bytes, count, dateTime, duration, plural } from "../lib/format.js";
import { href } from "../lib/page.js";
import { badge, card, field, missingNotice, notice, region, table } from "../lib/widgets.js";
import { nameInput, reloadTwice } from "./access.js";
import { clientTabs } from "./client_parts.js";
import { liveRegion } from "./live_region.js";

/** @typedef {import("../lib/action.js").Action} Action */
/** @typedef {(label: string, make: () => Action, role?: "admin" | "operate") => Node | false} Button */

const REFRESH_MS = 5000;
const ROWS_MAX = 100;

/** The inputs for how a queue treats its jobs. An empty one changes nothing. @param {v1.QueueSettings} [now] */
function jobSettings(now) {
  const numbers = /** @type {const} */ ([
    ["max_deliveries", "max-deliveries", "Deliveries", "After this many failed attempts, a job is a dead letter; 0: never.", 0],
    ["retry_delay_ms", "retry-delay", "Retry delay (ms)", "It doubles with each failed attempt.", 1000],
    ["retry_delay_max_ms", "retry-delay-max", "Longest retry delay (ms)", "", 300_000],
    ["ack_timeout_ms", "ack-timeout", "Deadline (ms)", "For a worker's answer; 0: none.", 300_000],
    ["prefetch", "prefetch", "Prefetch", "The most jobs that a worker holds; 0: by its speed.", 0],
  ]).map(([key, flag, label, help, usual]) => ({ key, flag, label, help,
    input: h("input", { type: "number", min: 0, step: 1, placeholder: String(now?.[key] ?? usual) }) }));
  const qos0 = h("select", {}, h("option", { value: "persist" }, "Store as jobs"),
    h("option", { value: "live" }, "Only for connected workers"));
  const before = now?.qos0 ?? "persist";
  qos0.value = before;
  const given = () => numbers.filter(({ input }) => input.value !== "");
  const mode = () => (qos0.value === before ? {} : { qos0: qos0.value });
  /** @param {string} key @param {string} value */
  const spelt = (key, value) => (key === "prefetch" && Number(value) === 0 ? "auto"
    : `${value}${key.endsWith("_ms") ? "ms" : ""}`);
  return {
    fields: [...numbers.map(({ label, input, help }) => field(label, input, help)), field("QoS 0 messages", qos0)],
    settings: () => ({ ...Object.fromEntries(given().map(({ key, input }) => [key, Number(input.value)])), ...mode() }),
    flags: () => ({ ...Object.fromEntries(given().map(({ key, flag, input }) => [flag, spelt(key, input.value)])), ...mode() }),
  };
}

/** @param {v1.DeclaredQueue} queue @returns {Action} */
function changeQueue({ name, tenant, settings }) {
  const jobs = jobSettings(settings);
  return {
    title: ["Settings of the queue ", literal(name)],
    confirm: "Save",
    fields: jobs.fields,
    command: () => quoratectl("queue set", [name], { tenant, ...jobs.flags() }),
    run: () => call("Queues/DeclaredQueueUpdate", { name, tenant, settings: jobs.settings() })
      .then(() => `Changed the queue ${name}.`),
  };
}

/** @param {v1.DeclaredQueue} queue @returns {Action} */
function purgeQueue({ name, tenant }) {
  /** @param {boolean} dryRun */
  const send = async (dryRun) =>
    plural((await call("Queues/DeclaredQueuePurge", { name, tenant, dry_run: dryRun })).taken ?? 0, "job");
  return {
    title: ["Delete the waiting and retrying jobs of ", literal(name), "?"],
    confirm: "Purge queue",
    danger: true,
    command: () => quoratectl("queue purge", [name], { declared: true, tenant, yes: true }),
    preview: async () => notice("info", `This would delete ${await send(true)}.`),
    run: async () => `Deleted ${await send(false)}.`,
  };
}

/** @returns {Action} */
function createQueue() {
  const [name, filter] = [nameInput({ required: true, autofocus: true }), nameInput({ required: true })];
  const tenant = nameInput();
  const jobs = jobSettings();
  const crosses = h("input", { type: "checkbox" });
  /** @param {boolean} dryRun */
  const send = (dryRun) => call("Queues/DeclaredQueueCreate", { name: name.value, filter: filter.value,
    tenant: tenant.value, dry_run: dryRun,
    settings: { ...jobs.settings(), ...(crosses.checked && { cross_tenant: true }) } });
  return {
    title: "Declare a queue",
    confirm: "Create queue",
    fields: [field("Name", name), field("Topic filter", filter, "It cannot be changed later."),
      field("Tenant", tenant, "Optional."),
      ...jobs.fields,
      h("label", { class: "row" }, crosses, "Also store the messages of tenants")],
    command: () => quoratectl("queue create", [name.value || "NAME", filter.value || "FILTER"],
      { tenant: tenant.value, ...jobs.flags(), "cross-tenant": crosses.checked }),
    preview: async () => (await send(true)).warnings.map((text) => notice("warning", text)),
    run: () => send(false).then(() => `Created the queue ${name.value}.`),
  };
}

/** @param {v1.DeclaredQueue} queue @returns {Action} */
function deleteQueue({ name, tenant }) {
  const all = h("input", { type: "checkbox" });
  /** @param {boolean} dryRun */
  const send = (dryRun) =>
    call("Queues/DeclaredQueueDelete", { name, tenant, delete_data: all.checked, dry_run: dryRun });
  return {
    title: ["Delete the queue ", literal(name), "?"],
    confirm: "Delete queue",
    danger: true,
    fields: [h("label", { class: "row" }, all, "Delete its messages and dead letters")],
    command: () => quoratectl("queue delete", [name], { tenant, "delete-data": all.checked, yes: true }),
    preview: async () => {
      const { queue } = await send(true);
      const waiting = Number(queue?.queued ?? 0) + Number(queue?.retrying ?? 0);
      return notice("info", `This would delete ${plural(waiting, "waiting message")}.`);
    },
    run: () => send(false).then(() => `Deleted the queue ${name}.`),
  };
}

/** @param {v1.DeclaredQueue} queue @returns {Action} */
function redrive({ name, tenant }) {
  return {
    title: ["Queue the dead letters of ", literal(name), " again?"],
    confirm: "Redrive",
    command: () => quoratectl("queue redrive", [name], { tenant }),
    run: () => call("Queues/DeclaredQueueRedrive", { name, tenant }).then(() => "They are queued again."),
  };
}

/** @param {v1.WaitingMessage} waiting @returns {Action} */
function cancelDelayed({ id, message }) {
  return {
    title: ["Cancel the delayed message to ", literal(message?.topic ?? ""), "?"],
    confirm: "Cancel message",
    danger: true,
    command: () => quoratectl("delayed cancel", [id], { yes: true }),
    run: () => call("Queues/DelayedCancel", { id }).then(() => "Cancelled the message."),
  };
}

/** @param {v1.WaitingMessage} waiting @returns {Action} */
function cancelCommand({ id, target }) {
  return {
    title: ["Cancel the command to ", literal(target), "?"],
    confirm: "Cancel command",
    danger: true,
    command: () => quoratectl("command cancel", [id], { yes: true }),
    run: () => call("Queues/CommandCancel", { id }).then(() => "Cancelled the command."),
  };
}

/** @param {v1.DeclaredQueueListReply} reply @param {Button} button */
function queueTable({ queues, missing }, button) {
  /** @param {string} group @param {string | number} messages */
  const backlog = (group, messages) => h("a", { href: href("queue", { group }) }, count(messages));
  /** @param {v1.DeclaredQueue} queue */
  const holdsJobs = ({ queued, retrying }) => Number(queued) + Number(retrying) > 0;
  return [missingNotice(missing), table({
    rows: queues,
    key: (queue) => queue.group,
    empty: "No queue is declared.",
    columns: [
      { title: "Name", cell: ({ name, ready }) => [literal(name), !ready && badge("warning", "Pending")] },
      { title: "Tenant", optional: true, cell: ({ tenant }) => literal(tenant) },
      { title: "Topic filter", cell: (queue) => [literal(queue.filter),
        queue.settings?.cross_tenant === true && badge("info", "Cross-tenant"),
        Number(queue.passed_over) > 0 && badge("warning", "Skips tenants that its workers may read")] },
      { title: "Workers", numeric: true, cell: ({ members }) => count(members) },
      { title: "Waiting", numeric: true, cell: ({ group, queued }) => backlog(group, queued) },
      { title: "Open", numeric: true, optional: true, cell: ({ open }) => count(open) },
      { title: "Retrying", numeric: true, optional: true, cell: ({ group, retrying }) => backlog(group, retrying) },
      { title: "Oldest", numeric: true, optional: true, cell: (queue) =>
        holdsJobs(queue) && duration(Number(queue.oldest_age_seconds)) },
      { title: "Size", numeric: true, optional: true, cell: (queue) => bytes(queue.queued_bytes) },
      { title: "Dead letters", numeric: true, cell: (queue) => backlog(queue.dead_letter_group, queue.dead_letters) },
      { title: "Actions", numeric: true, cell: (queue) => h("div", { class: "row end" },
        Number(queue.dead_letters) > 0 && button("Redrive", () => redrive(queue), "operate"),
        holdsJobs(queue) && button("Purge", () => purgeQueue(queue)),
        button("Settings", () => changeQueue(queue)),
        button("Delete", () => deleteQueue(queue))) },
    ],
  })];
}

/**
 * @param {v1.WaitingReply} reply @param {string} empty
 * @param {import("../lib/widgets.js").Column<v1.WaitingMessage>[]} more
 */
function messageTable({ messages, next, missing }, empty, more) {
  return [missingNotice(missing),
    next !== "" && h("p", { class: "muted" }, "There may be more; give a topic filter to find the others."),
    table({ rows: messages, key: ({ id }) => id, empty, columns: [
      { title: "Topic", cell: ({ message }) => literal(message?.topic ?? "") },
      { title: "Sender", optional: true, cell: ({ message }) => literal(message?.user || (message?.client_id ?? "")) },
      ...more] })];
}

/** @param {import("../lib/page.js").Page} page */
export function render(page) {
  const [queues, delayed, commands] = [region(), region(), region()];
  const topic = nameInput({ type: "search", placeholder: "#" });
  const asked = () => ({ topic: topic.value.trim(), limit: ROWS_MAX });
  const refresh = () => lists.forEach((list) => list.refresh());
  /** @type {Button} */
  const button = (label, make, role = "admin") =>
    actionButton({ label, role, class: "small" }, () => ({ ...make(), done: () => reloadTwice(refresh) }));
  /** @type {ReturnType<typeof liveRegion>[]} */
  const lists = [
    liveRegion(page, { region: queues, everyMs: REFRESH_MS,
      load: (signal) => call("Queues/DeclaredQueueList", {}, signal), view: (reply) => queueTable(reply, button) }),
    liveRegion(page, { region: delayed, everyMs: REFRESH_MS,
      load: (signal) => call("Queues/DelayedList", asked(), signal),
      view: (reply) => messageTable(reply, "No delayed message waits.", [
        { title: "Due", cell: (each) => dateTime(each.due_at) },
        { title: "Actions", numeric: true, cell: (each) => button("Cancel", () => cancelDelayed(each)) }]) }),
    liveRegion(page, { region: commands, everyMs: REFRESH_MS,
      load: (signal) => call("Queues/CommandList", asked(), signal),
      view: (reply) => messageTable(reply, "No command waits for its device.", [
        { title: "Device", cell: ({ target }) => h("a", { href: href("client", { id: target }) }, literal(target)) },
        { title: "Receipt topic", optional: true, cell: (each) => literal(each.receipt_topic) },
        { title: "Command ID", optional: true, cell: (each) => literal(each.command_id) },
        { title: "Actions", numeric: true, cell: (each) => button("Cancel", () => cancelCommand(each)) }]) })];
  topic.onchange = refresh;
  page.show({ title: "Clients", lead: "Messages that wait for a worker, for their time or for a device." },
    clientTabs("Waiting messages"),
    card({ title: "Declared queues", actions: button("Declare queue", createQueue) }, queues),
    h("div", { class: "user-search" }, field("Topic filter for the lists below", topic)),
    card({ title: "Delayed messages" }, delayed), card({ title: "Commands" }, commands));
}
