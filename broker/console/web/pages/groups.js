// The shared subscriptions with their backlogs, and the members of one.

import { collect } from "../lib/api.js";
import { nodeName } from "../lib/cluster.js";
import { h, literal } from "../lib/dom.js";
import { bytes, count } from "../lib/format.js";
import { href } from "../lib/page.js";
import { badge, card, missingNotice, region, table } from "../lib/widgets.js";
import { clientLink, clientTabs } from "./client_parts.js";
import { liveRegion } from "./live_region.js";

const REFRESH_MS = 10_000;
const PAGE_SIZE = 100;

/** @param {v1.SharedQueue[]} rows */
function groupTable(rows) {
  return table({
    rows,
    key: ({ group }) => group,
    empty: "There are no shared groups. A client joins one by subscribing to $share/NAME/FILTER.",
    columns: [
      { title: "Group",
        cell: ({ group }) => h("a", { href: href("groups", { group }) }, literal(group)) },
      { title: "Members", numeric: true, cell: ({ members }) => count(members) },
      { title: "Backlog", numeric: true,
        cell: ({ group, queued }) => h("a", { href: href("queue", { group }) }, count(queued)) },
      { title: "Size", numeric: true, optional: true, cell: (row) => bytes(row.queued_bytes) },
      { title: "With offline members", numeric: true, optional: true,
        cell: ({ stranded }) => count(stranded) },
    ],
  });
}

/** @param {v1.Subscription[]} rows */
function memberTable(rows) {
  return table({
    rows,
    key: (member) => member.client_id,
    empty: "This group has no members.",
    columns: [
      { title: "Client ID", cell: (member) => clientLink(member.client_id) },
      { title: "State",
        cell: ({ node }) => (node ? badge("ok", "Online") : badge("neutral", "Offline")) },
      { title: "Node", optional: true, cell: ({ node }) => node > 0 && nodeName(node) },
      { title: "Session", optional: true, cell: ({ durable }) => (durable ? "Durable" : "Clean") },
      { title: "QoS", numeric: true, cell: ({ qos }) => String(qos) },
    ],
  });
}

/** @param {string} group empty: all groups @param {string} after @param {AbortSignal} signal */
async function load(group, after, signal) {
  const asked = { limit: PAGE_SIZE, after, group };
  if (group) {
    const replies = await collect("Shards/SubscriptionList", asked, signal);
    const members = replies.flatMap((reply) => reply.subscriptions);
    return { replies, draw: () => memberTable(members) };
  }
  const replies = await collect("Shards/SharedQueueList", asked, signal);
  return { replies, draw: () => groupTable(replies.flatMap((reply) => reply.groups)) };
}

/** @param {import("../lib/page.js").Page} page */
export function render(page) {
  const group = page.params.get("group") ?? "";
  const list = region();
  liveRegion(page, { region: list, everyMs: REFRESH_MS,
    load: (signal) => load(group, page.params.get("after") ?? "", signal),
    view: ({ replies, draw }) => {
      const after = replies.at(-1)?.next;
      return [missingNotice(replies.flatMap((reply) => reply.missing)), draw(),
        after && h("div", { class: "row end" },
          h("a", { href: href("groups", { group, after }) }, "Next page"))];
    } });
  page.show({ title: "Clients", lead: "Shared subscriptions give each message to one member." },
    clientTabs("Shared groups"),
    card(group ? { title: ["Members of ", literal(group)],
      actions: h("a", { href: href("queue", { group }) }, "Show the backlog") }
      : { title: "Shared groups" }, list));
}
