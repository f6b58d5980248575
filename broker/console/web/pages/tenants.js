// The tenants, with what they use against their quotas.

import { actionButton } from "../lib/action.js";
import { call } from "../lib/api.js";
import { quoratectl } from "../lib/command.js";
import { h, literal } from "../lib/dom.js";
import { bytes, count, plural } from "../lib/format.js";
import { href } from "../lib/page.js";
import { badge, card, field, missingNotice, notice, region, table } from "../lib/widgets.js";
import { accessTabs, nameInput, reloadTwice } from "./access.js";
import { liveRegion } from "./live_region.js";

/** @typedef {import("../lib/action.js").Action} Action */
/** @typedef {keyof v1.TenantQuotas & keyof v1.TenantUsage} Resource */

const REFRESH_MS = 3000;
const ROWS_MAX = 200;
/** Each with its title and its flag. @type {[Resource, string, string][]} */
const QUOTAS = [["connections", "Connections", "max-connections"],
  ["sessions", "Sessions", "max-sessions"], ["retained", "Retained", "max-retained"],
  ["retained_bytes", "Retained bytes", "max-retained-bytes"],
  ["queued_bytes", "Queued bytes", "max-queued-bytes"],
  ["publish_rate", "Messages a second", "publish-rate"]];

/** @param {v1.Tenant} tenant @param {Resource} resource */
function useCell({ usage, quotas }, resource) {
  const format = resource.endsWith("_bytes") ? bytes : count;
  const [used, most] = [Math.round(Number(usage?.[resource] ?? 0)), Number(quotas?.[resource] ?? 0)];
  if (most === 0) return format(used);
  const text = `${format(used)} of ${format(most)}`;
  return used >= 0.9 * most ? badge("warning", text) : text;
}

/** Creates a tenant, or changes it. @param {v1.Tenant} [tenant] @returns {Action} */
function putTenant(tenant) {
  const name = nameInput({ required: true, autofocus: true, value: tenant?.name ?? "" });
  const prefix = nameInput({ placeholder: "tenants/NAME/" });
  const wasOpen = tenant?.access === "open";
  const open = h("input", { type: "checkbox", checked: wasOpen });
  const reuse = h("input", { type: "checkbox" });
  const inputs = QUOTAS.map(([resource]) => h("input", { type: "number", min: 0, step: 1,
    placeholder: "No limit", value: String(Number(tenant?.quotas?.[resource] ?? 0) || "") }));
  /** Only what the user has changed is sent. @param {0 | 2} key */
  const changed = (key) => Object.fromEntries(QUOTAS.flatMap((quota, at) => {
    const most = Number(inputs[at].value);
    return most === Number(tenant?.quotas?.[quota[0]] ?? 0) ? [] : [[quota[key], String(most)]];
  }));
  /** @param {boolean} dryRun */
  const send = (dryRun) => call(tenant ? "Tenants/TenantUpdate" : "Tenants/TenantCreate",
    { name: name.value, prefix: prefix.value, quotas: changed(0), reuse: reuse.checked,
      ...(open.checked === wasOpen ? {} : { open: open.checked }), dry_run: dryRun });
  return {
    title: tenant ? ["Change the tenant ", literal(tenant.name)] : "Add a tenant",
    confirm: tenant ? "Save" : "Add tenant",
    fields: [...(tenant ? [] : [field("Name", name),
      field("Topic prefix", prefix, "Optional. It cannot be changed later."),
      h("label", { class: "row" }, reuse, "Reuse the name or prefix of a removed tenant")]),
    h("label", { class: "row" }, open, "Open: allow its clients what no ACL rule denies"),
    ...QUOTAS.map(([, title], at) => field(title, inputs[at]))],
    command: () => quoratectl(tenant ? "tenant set" : "tenant create", [name.value || "NAME"],
      { prefix: prefix.value, reuse: reuse.checked, open: open.checked && !wasOpen,
        closed: wasOpen && !open.checked, ...changed(2) }),
    preview: async () => (await send(true)).warnings.map((text) => notice("warning", text)),
    run: () => send(false).then(() => `Saved the tenant ${name.value}.`),
  };
}

/** @param {v1.TenantHoldings | undefined} holdings */
function heldText(holdings) {
  if (!holdings) return "";
  /** @type {[number | string, string][]} */
  const kinds = [[holdings.users, "user"], [holdings.sessions, "session"],
    [holdings.retained, "retained message"], [holdings.shared_queues, "shared group"],
    [holdings.delayed, "delayed message"], [holdings.dead_letters, "dead letter"],
    [holdings.group_messages, "group message"]];
  return kinds.filter(([amount]) => Number(amount) > 0)
    .map(([amount, noun]) => plural(Number(amount), noun)).join(", ");
}

/** @param {string} name @returns {Action} */
function removeTenant(name) {
  const all = h("input", { type: "checkbox" });
  /** @param {boolean} dryRun */
  const send = (dryRun) =>
    call("Tenants/TenantRemove", { name, delete_data: all.checked, dry_run: dryRun });
  return {
    title: ["Remove the tenant ", literal(name), "?"],
    confirm: "Remove tenant",
    danger: true,
    fields: [h("label", { class: "row" }, all, "Delete its users and all of its data")],
    command: () => quoratectl("tenant remove", [name], { "delete-data": all.checked, yes: true }),
    preview: async () => {
      const { holdings, warnings } = await send(true);
      const held = heldText(holdings);
      return [held ? notice("warning", `This would delete ${held}.`)
        : notice("info", "Dry run: the tenant holds nothing."),
      (holdings?.leftovers ?? []).map((left) => notice("info",
        `Its messages stay, guarded, in the ${left.kind} `, literal(left.name), ".")),
      warnings.map((text) => notice("warning", text))];
    },
    run: async () => ((await send(false)).tenant ? `The tenant ${name} is being removed.`
      : `Removed the tenant ${name}.`),
  };
}

/** @param {string} name @returns {Action} */
function purgeTenant(name) {
  return {
    title: ["Purge the messages of the removed tenant ", literal(name), "?"],
    confirm: "Purge messages",
    danger: true,
    command: () => quoratectl("tenant purge", [name], { yes: true }),
    preview: async () => {
      const { holdings } = await call("Tenants/TenantPurge", { name, dry_run: true });
      return notice("warning", `This would delete ${heldText(holdings) || "nothing"}. Other ` +
        "messages stay.");
    },
    run: () => call("Tenants/TenantPurge", { name }).then(() => `Purged the tenant ${name}.`),
  };
}

/** @param {string} name @returns {Action} */
function forgetTenant(name) {
  return {
    title: ["Forget the removed tenant ", literal(name), "?"],
    confirm: "Forget tenant",
    danger: true,
    command: () => quoratectl("tenant forget", [name], { yes: true }),
    preview: async () => {
      await call("Tenants/TenantForget", { name, dry_run: true });
      return notice("info", "Dry run: nothing of it is left, so its name and prefix would be free.");
    },
    run: () => call("Tenants/TenantForget", { name }).then(() => `Forgot the tenant ${name}.`),
  };
}

/** @param {string} label @param {string} style @param {() => Action} make @param {() => void} reload */
function changeButton(label, style, make, reload) {
  return actionButton({ label, role: "admin", class: style },
    () => ({ ...make(), done: () => reloadTwice(reload) }));
}

/** @param {v1.TenantListReply} reply @param {() => void} reload */
function tombstoneTable({ tenants, removed, next }, reload) {
  return [removed > 0 && h("p", { class: "muted", role: "status" }, plural(removed, "removed tenant"),
    next !== "" && `. The first ${ROWS_MAX} are shown; search to find the others.`),
  table({
    rows: tenants,
    key: (tenant) => tenant.name,
    empty: removed > 0 ? "No removed tenant matches the search." : "There are no removed tenants.",
    columns: [
      { title: "Name", cell: ({ name }) => literal(name) },
      { title: "Topic prefix", cell: ({ prefix }) => literal(prefix) },
      { title: "Actions", numeric: true, cell: ({ name }) => h("div", { class: "row end" },
        changeButton("Purge", "small", () => purgeTenant(name), reload),
        changeButton("Forget", "small", () => forgetTenant(name), reload)) },
    ],
  })];
}

/** @param {v1.TenantListReply} reply @param {() => void} reload */
function tenantTable({ tenants, total, next, missing }, reload) {
  /** @type {import("../lib/widgets.js").Column<v1.Tenant>[]} */
  const uses = QUOTAS.map(([resource, title], at) => ({ title, numeric: true, optional: at > 0,
    cell: (tenant) => useCell(tenant, resource) }));
  return [missingNotice(missing),
    total > 0 && h("p", { class: "muted", role: "status" }, plural(total, "tenant"),
      next !== "" && `. The first ${ROWS_MAX} are shown; search to find the others.`),
    table({
      rows: tenants,
      key: (tenant) => tenant.name,
      empty: total > 0 ? "No tenant matches the search." : "There are no tenants.",
      columns: [
        { title: "Name", cell: ({ name }) =>
          h("a", { href: href("clients", { text: `$tenant/${name}/` }) }, literal(name)) },
        { title: "Topic prefix", optional: true, cell: (tenant) => literal(tenant.prefix) },
        ...uses,
        { title: "Access", cell: ({ access }) => (access === "open" ? badge("info", "Open")
          : access && "Closed") },
        { title: "Actions", numeric: true, cell: (tenant) => (tenant.state === "removing"
          ? badge("warning", "Being removed")
          : h("div", { class: "row end" },
            changeButton("Change", "small", () => putTenant(tenant), reload),
            changeButton("Remove", "small", () => removeTenant(tenant.name), reload))) },
      ],
    })];
}

/** @param {import("../lib/page.js").Page} page */
export function render(page) {
  const list = region();
  const search = nameInput({ type: "search", value: page.params.get("q") ?? "", placeholder: "Name" });
  const removed = h("input", { type: "checkbox" });
  /** @type {ReturnType<typeof liveRegion>} */
  const live = liveRegion(page, { region: list, everyMs: REFRESH_MS,
    load: async (signal) => {
      const asked = { text: search.value.trim(), limit: ROWS_MAX, removed: removed.checked };
      return { ofRemoved: asked.removed, reply: await call("Tenants/TenantList", asked, signal) };
    },
    view: ({ ofRemoved, reply }) => (ofRemoved ? tombstoneTable : tenantTable)(reply, live.refresh) });
  removed.onchange = () => { live.refresh(); };
  search.oninput = () => {
    page.remember({ q: search.value });
    live.refresh();
  };
  page.show({ title: "Access", lead: "Customers with their own topics, client IDs and quotas." },
    accessTabs("Tenants"),
    card({ title: "Tenants", actions: changeButton("Add tenant", "primary", () => putTenant(), live.refresh) },
      h("div", { class: "user-search" }, field("Search tenants", search)),
      h("label", { class: "row" }, removed, "Show removed tenants, whose names are reserved"), list));
}
