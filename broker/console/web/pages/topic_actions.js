// Publishing a test message, and deleting a retained one.

import { actionButton } from "../lib/action.js";
import { call } from "../lib/api.js";
import { quoratectl } from "../lib/command.js";
import { h, literal } from "../lib/dom.js";
import { toBase64 } from "../lib/format.js";
import { field, notice } from "../lib/widgets.js";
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
        literal(topic), ". New subscribers will not get it; present ones are not told."));
    },
    run: async () => {
      await call("Shards/RetainedDelete", { name: topic });
      return h("span", {}, "Deleted the retained message of ", literal(topic), ".");
    },
    done,
  }));
}
