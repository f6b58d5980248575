// Publishing a test message, and deleting retained ones.

import { actionButton } from "../lib/action.js";
import { call, messageOf } from "../lib/api.js";
import { quoratectl } from "../lib/command.js";
import { h, literal, shortLiteral } from "../lib/dom.js";
import { plural, toBase64 } from "../lib/format.js";
import { field, missingNotice, notice } from "../lib/widgets.js";
import { NameInput } from "./topic_parts.js";

/** @param {string} initial @param {(topic: string) => void} done */
function publishAction(initial, done) {
  const topic = new NameInput(initial, { required: true, placeholder: "plant/line-1/command" });
  const payload = h("textarea", { rows: 5, spellcheck: "false" });
  const qos = h("select", {}, ["0: at most once", "1: at least once", "2: exactly once"].map(
    (text, value) => h("option", { value, selected: value === 1 }, text)));
  const retain = h("input", { type: "checkbox" });
  return {
    title: "Publish a test message",
    confirm: "Publish",
    fields: [h("p", { class: "muted" }, "Subscribers get it like any other message. " +
      "The ACL does not apply to its publisher."),
    field("Topic", topic.element), field("Payload", payload), field("QoS", qos),
    h("label", { class: "row" }, retain, h("span", {}, "Retain"),
      h("small", {}, "Replaces the retained message; an empty payload deletes it."))],
    // As an operand, "-" stands for standard input.
    command: () => (payload.value === "-" ? "printf - | " : "") + quoratectl("topic publish",
      [topic.value, payload.value], { qos: qos.value, retain: retain.checked }),
    run: async () => {
      const reply = await call("Messages/TopicPublish", { topic: topic.value,
        payload: toBase64(new TextEncoder().encode(payload.value)), qos: Number(qos.value),
        retain: retain.checked });
      return h("span", {}, "Published to ", literal(topic.value), ".",
        reply.no_subscribers && " No subscription matched.");
    },
    done: () => done(topic.value),
  };
}

/** @param {() => string} initial the topic @param {(topic: string) => void} done */
export function publishButton(initial, done) {
  return actionButton({ label: "Publish a message", role: "admin", class: "primary" },
    () => publishAction(initial(), done));
}

/** @param {string} topic @param {() => void} done */
export function deleteButton(topic, done) {
  return actionButton({ label: "Delete", role: "admin", class: "small" }, () => ({
    title: "Delete the retained message",
    confirm: "Delete",
    danger: true,
    command: () => quoratectl("retained delete", [topic], { yes: true }),
    preview: async () => {
      await call("Shards/RetainedDelete", { name: topic, dry_run: true });
      return notice("warning", h("span", {}, "This deletes the retained message of ",
        literal(topic), ". New subscribers will not get it; current ones are not notified."));
    },
    run: async () => {
      await call("Shards/RetainedDelete", { name: topic });
      return h("span", {}, "Deleted the retained message of ", literal(topic), ".");
    },
    done,
  }));
}

/** Adds up the calls that it takes. @param {string} filter @param {boolean} dry_run */
async function deleteMatching(filter, dry_run) {
  const total = { removed: 0, examples: /** @type {string[]} */ ([]),
    missing: /** @type {v1.MissingPart[]} */ ([]) };
  let after = "";
  do {
    const reply = await call("Shards/RetainedDeleteMatching", { filter, dry_run, after })
      .catch((error) => { throw dry_run ? error : stoppedAfter(total.removed, messageOf(error)); });
    total.removed += Number(reply.removed);
    total.missing.push(...reply.missing);
    if (total.examples.length === 0) total.examples = reply.examples;
    after = reply.next;
  } while (after);
  return total;
}

/** @param {number} removed @param {string} why */
function stoppedAfter(removed, why) {
  return new Error(`Stopped after deleting at least ${plural(removed, "retained message")}. ` +
    `Delete again for the rest.\n${why}`);
}

/** @param {string} filter */
async function subtreePreview(filter) {
  const { removed, examples, missing } = await deleteMatching(filter, true);
  if (removed === 0 && missing.length === 0) throw new Error("No retained message matches.");
  return [missingNotice(missing),
    notice("warning", h("span", {}, `This deletes ${missing.length > 0 ? "at least " : ""}` +
      `${plural(removed, "retained message")} of `, literal(filter),
    ". Subscribers are not notified. This cannot be undone.")),
    h("ul", { "aria-label": "Topics" }, examples.map((topic) => h("li", {}, shortLiteral(topic))),
      removed > examples.length &&
        h("li", { class: "muted" }, `and ${plural(removed - examples.length, "other")}`))];
}

/** Of a topic and all below it. @param {string} topic @param {() => void} done */
export function deleteSubtreeButton(topic, done) {
  const filter = `${topic}/#`;
  return actionButton({ label: "Delete retained subtree", role: "admin", class: "small" }, () => ({
    title: "Delete the retained messages of a subtree",
    confirm: "Delete all",
    danger: true,
    command: () => quoratectl("retained delete", [filter], { yes: true }),
    preview: () => subtreePreview(filter),
    run: async () => {
      const { removed, missing } = await deleteMatching(filter, false);
      if (missing.length > 0) {
        throw stoppedAfter(removed, `${plural(missing.length, "shard")} failed: ${missing[0].why}`);
      }
      return h("span", {}, `Deleted ${plural(removed, "retained message")} of `,
        literal(filter), ".");
    },
    done,
  }));
}
