// Runs a sample message through a rule or a sink. Nothing is published or stored.

import { call, hasRole, messageOf } from "../lib/api.js";
import { commandLine, quoratectl, quote, withInput } from "../lib/command.js";
import { h, literal, update } from "../lib/dom.js";
import { fromBase64, plural, toBase64 } from "../lib/format.js";
import { field, notice } from "../lib/widgets.js";
import { payloadView } from "./client_queue.js";
import { NameInput } from "./topic_parts.js";

const OUTPUTS_SHOWN = 50;

/** @param {v1.ConnectorTryReply} reply */
function outcomeView({ outcome, outputs, error, warnings }) {
  return [
    outcome === "output" && notice("ok", `The message gives ${plural(outputs.length, "output")}.`),
    outcome === "filtered" && notice("info", "The message is filtered out, and gives no output."),
    outcome === "dead_letter" && notice("critical", `The message becomes a dead letter: ${error}`),
    ...warnings.map((text) => notice("warning", `Warning: ${text}`)),
    ...outputs.slice(0, OUTPUTS_SHOWN).map(({ topic, payload }) =>
      h("div", { class: "stack try-output" }, h("h3", {}, literal(topic)),
        payloadView(payload, fromBase64(payload).length))),
    outputs.length > OUTPUTS_SHOWN && h("p", { class: "muted" },
      `Not shown: ${plural(outputs.length - OUTPUTS_SHOWN, "more output")}.`)];
}

/** @param {string} text */
function hexPairs(text) {
  const digits = text.replace(/\s/g, "");
  if (!/^[\da-f]*$/i.test(digits) || digits.length % 2) {
    throw new Error("The payload is not hexadecimal. Write two digits for each byte.");
  }
  return digits.match(/../g) ?? [];
}

/** @param {string} line */
function userProperty(line) {
  const sign = line.indexOf("=");
  if (sign < 0) throw new Error("Write each user property as NAME=VALUE.");
  return { name: line.slice(0, sign), value: line.slice(sign + 1) };
}

/** It is no form, since it also stands in that of a definition. */
export class TryBox {
  #topic = new NameInput("", { placeholder: "plant/press/state" });
  #payload = h("textarea", { rows: 3, spellcheck: "false", autocapitalize: "off" });
  #hex = h("input", { type: "checkbox" });
  #qos = h("select", {}, [0, 1, 2].map((qos) => h("option", { selected: qos === 1 }, qos)));
  #retain = h("input", { type: "checkbox" });
  #client = new NameInput("");
  #user = new NameInput("");
  #properties = h("textarea", { rows: 2, spellcheck: "false", placeholder: "NAME=VALUE" });
  #result = h("div", { class: "stack try-result", "aria-live": "polite" });
  #edition = 0;

  /** @param {() => {name: string, text: string}} definition no text: the stored one */
  constructor(definition) {
    this.definition = definition;
    const allowed = hasRole("admin");
    /** @param {KeyboardEvent} event */
    const enter = (event) => {
      if (event.key !== "Enter" || !(event.target instanceof HTMLInputElement)) return;
      event.preventDefault();
      if (allowed) this.#run();
    };
    // The events would discard the dry run of a form around it.
    const edited = (/** @type {Event} */ event) => {
      event.stopPropagation();
      this.clear();
    };
    this.element = h("div", { class: "stack try", onkeydown: enter, oninput: edited },
      field("Sample topic", this.#topic.element), field("Sample payload", this.#payload),
      h("details", {}, h("summary", {}, "More about the message"), h("div", { class: "stack" },
        h("div", { class: "row fields" }, field("Client ID", this.#client.element),
          field("User name", this.#user.element), field("QoS", this.#qos)),
        field("User properties", this.#properties),
        h("label", { class: "row" }, this.#retain, "Retained"),
        h("label", { class: "row" }, this.#hex, "The payload is written in hexadecimal"))),
      h("div", { class: "row" }, h("button", { type: "button", "aria-disabled": !allowed && "true",
        onclick: () => allowed && this.#run() }, "Try"),
      h("small", {}, allowed ? "Nothing is published or stored." : "Needs the role admin.")),
      this.#result);
  }

  /** Withdraws a result that is out of date. */
  clear() {
    update(this.#result);
    return ++this.#edition;
  }

  async #run() {
    const edition = this.clear();
    update(this.#result, h("p", { class: "muted" }, "Trying…"));
    const shown = await this.#try().catch((error) =>
      notice("critical", `Not tried: ${messageOf(error)}`));
    if (edition !== this.#edition) return;
    update(this.#result, shown);
    this.#result.scrollIntoView({ block: "nearest" });
  }

  async #try() {
    const { name, text } = this.definition();
    const [topic, typed] = [this.#topic.value, this.#payload.value];
    if (!topic) throw new Error("Enter the topic of the sample message.");
    const pairs = this.#hex.checked && hexPairs(typed);
    const lines = this.#properties.value.split("\n").filter(Boolean);
    const sample = { topic, qos: Number(this.#qos.value), retain: this.#retain.checked,
      user: this.#user.value };
    const reply = await call("Connectors/ConnectorTry", { name, text, ...sample,
      client_id: this.#client.value, user_properties: lines.map(userProperty),
      payload: toBase64(pairs ? Uint8Array.from(pairs, (pair) => parseInt(pair, 16))
        : new TextEncoder().encode(typed)) });
    // As a value of --payload, "-" stands for standard input.
    const octets = pairs || (typed === "-" && ["2d"]);
    const command = [quoratectl("connector try", name ? [name] : [], { file: text && "-",
      ...sample, client: this.#client.value, payload: !octets && typed }),
    ...lines.map((line) => `--property=${quote(line)}`),
    ...(octets ? [`--payload-file <(printf '${octets.map((pair) => `\\x${pair}`).join("")}')`] : []),
    ].join(" ");
    return [...outcomeView(reply), commandLine(text ? withInput(command, text) : command)];
  }
}
