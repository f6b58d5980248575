// The client IDs and users that all nodes refuse.

import { actionButton } from "../lib/action.js";
import { call } from "../lib/api.js";
import { quoratectl } from "../lib/command.js";
import { h, literal } from "../lib/dom.js";
import { count, dateTime, plural } from "../lib/format.js";
import { field, region, table } from "../lib/widgets.js";
import { banButton, unbanButton } from "./client_actions.js";
import { clientLink, clientTabs } from "./client_parts.js";
import { liveRegion } from "./live_region.js";

const REFRESH_MS = 10_000;
const ROWS_MAX = 200;

/** @param {string} user @param {() => void} done */
function unbanUserButton(user, done) {
  return actionButton({ label: "Unban", role: "operate", class: "small" }, () => ({
    title: ["Unban the user ", literal(user), "?"],
    confirm: "Unban",
    command: () => quoratectl("user unban", [user]),
    run: () => call("Nodes/UserUnban", { user }).then(() => `Unbanned the user ${user}.`),
    done,
  }));
}

/** @param {v1.Ban[]} bans @param {string} text @param {() => void} refresh */
function banTable(bans, text, refresh) {
  const found = bans.filter((ban) =>
    (ban.client_id || ban.user).toLowerCase().includes(text.toLowerCase()));
  return [
    bans.length > 0 && h("p", { class: "muted matches", role: "status" },
      text && `${count(found.length)} of `, plural(bans.length, "ban"),
      found.length > ROWS_MAX && `. The first ${ROWS_MAX} are shown; search to find the others.`),
    table({
      columns: [
        { title: "Client ID", cell: (ban) =>
          (ban.user ? ["Any, of the user ", literal(ban.user)] : clientLink(ban.client_id)) },
        { title: "Ends", cell: (ban) => (ban.until ? dateTime(ban.until) : "Never") },
        { title: "Action", numeric: true,
          cell: (ban) => (ban.user ? unbanUserButton(ban.user, refresh)
            : unbanButton(ban.client_id, refresh, "small")) },
      ],
      rows: found.slice(0, ROWS_MAX),
      key: (ban) => `${ban.client_id}\n${ban.user}`,
      empty: bans.length ? "No banned client ID contains this text."
        : "No client is banned. A ban disconnects a client and refuses it on all nodes.",
    }),
  ];
}

/** @param {import("../lib/page.js").Page} page */
export function render(page) {
  const list = region();
  const text = h("input", { type: "search", value: page.params.get("text") ?? "",
    autocomplete: "off", spellcheck: "false", placeholder: "Client ID" });
  /** @type {ReturnType<typeof liveRegion>} */
  const live = liveRegion(page, { region: list, everyMs: REFRESH_MS,
    load: (signal) => call("Nodes/BanList", {}, signal),
    view: (reply) => banTable([...reply.bans, ...reply.user_bans], text.value, live.refresh) });
  text.oninput = () => {
    page.remember({ text: text.value });
    live.redraw();
  };
  page.show(
    { title: "Clients", lead: "Client IDs and users that all nodes refuse.",
      actions: banButton(null, live.refresh) },
    clientTabs("Bans"), h("div", { class: "client-search", role: "search" }, field("Search", text)),
    h("section", { class: "card" }, list),
    h("p", { class: "muted" }, "Bans of a node's ", h("code", {}, "auth.ban_file"),
      " are not listed here."));
}
