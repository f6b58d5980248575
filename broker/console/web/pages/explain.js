// Why a client does or does not get the messages of a topic.

import { call, messageOf } from "../lib/api.js";
import { withNodeNames } from "../lib/cluster.js";
import { commandLine, quoratectl } from "../lib/command.js";
import { h, sentence, shortLiteral, update } from "../lib/dom.js";
import { time } from "../lib/format.js";
import { href } from "../lib/page.js";
import { badge, card, field, missingNotice, notice } from "../lib/widgets.js";
import { traceLink } from "./client_parts.js";
import { NameInput, topicTabs } from "./topic_parts.js";

/** @typedef {Record<string, [import("../lib/widgets.js").Tone, string]>} Labels */

/** @type {Labels} */
const OUTCOMES = { delivered: ["ok", "Delivered"], queued: ["warning", "Queued"],
  not_delivered: ["critical", "Not delivered"], unknown: ["neutral", "Unknown"] };
/** @type {Labels} */
const RESULTS = { pass: ["ok", "Pass"], warn: ["warning", "Warning"], fail: ["critical", "Fail"],
  unknown: ["neutral", "Unknown"] };
/** @type {Record<string, string>} */
const CHECKS = { session: "Session", subscription: "Subscription", acl: "ACL", queue: "Queue" };

/** @param {string} client @param {string} topic @param {v1.DeliveryExplainReply} reply */
function answer(client, topic, { outcome, summary, checks, missing }) {
  const [tone, verdict] = OUTCOMES[outcome] ?? OUTCOMES.unknown;
  return card({
    title: [h("a", { href: href("client", { id: client }) }, shortLiteral(client)), " and ",
      h("a", { href: href("topics", { topic }) }, shortLiteral(topic))],
    actions: [h("small", {}, `Checked at ${time(Date.now())}`),
      traceLink("Trace it", "small", { client, topic })],
  },
  notice(tone, h("strong", { class: "verdict" }, verdict), sentence(summary)),
  missingNotice(missing),
  h("ol", { class: "checks" }, checks.map(({ name, result, text }) => h("li", {},
    h("span", {}, badge(...(RESULTS[result] ?? RESULTS.unknown))),
    h("h3", {}, CHECKS[name] ?? name),
    // The other checks quote filters, which may contain "node 3".
    sentence(name === "session" ? withNodeNames(text) : text)))),
  commandLine(quoratectl("client explain", [client, topic])));
}

/** @param {import("../lib/page.js").Page} page */
export function render(page) {
  const client = new NameInput(page.params.get("client"), { required: true });
  const topic = new NameInput(page.params.get("topic"), { required: true });
  const result = h("div", { class: "stack explanation", "aria-live": "polite" });
  const explain = page.poll(async (signal) => {
    const asked = { client_id: client.value, topic: topic.value };
    if (!asked.client_id || !asked.topic) return;
    update(result, h("p", { class: "empty loading" }, "Checking…"));
    try {
      update(result,
        answer(asked.client_id, asked.topic, await call("Clients/DeliveryExplain", asked, signal)));
    } catch (error) {
      if (!signal.aborted) update(result, notice("critical", messageOf(error)));
    }
  }, Infinity);
  const submit = (/** @type {SubmitEvent} */ event) => {
    event.preventDefault();
    page.remember({ client: client.value, topic: topic.value });
    explain();
  };
  page.show({ title: "Explain delivery",
    lead: "Checks a client's session, subscriptions, ACL rules and queue. Nothing is published." },
  topicTabs("Explain delivery"),
  card({ title: "Why does this client not get this topic?" },
    h("form", { class: "row fields topic-form", onsubmit: submit },
      field("Client ID", client.element), field("Topic", topic.element),
      h("button", { class: "primary" }, "Explain"))),
  result);
}
