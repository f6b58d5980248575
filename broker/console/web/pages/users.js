// The users that the cluster stores.

import { actionButton } from "../lib/action.js";
import { call, collect, hasRole } from "../lib/api.js";
import { nodeName } from "../lib/cluster.js";
import { quoratectl, quote } from "../lib/command.js";
import { h, literal, shortLiteral, update } from "../lib/dom.js";
import { count, plural } from "../lib/format.js";
import { badge, card, field, missingNotice, notice, region, table } from "../lib/widgets.js";
import { accessTabs, findUser, nameInput, reloadTwice, splitGroups } from "./access.js";
import { importUsers } from "./user_import.js";
import { putWithSecret } from "./user_secret.js";

/** @typedef {import("../lib/action.js").Action} Action */

const EVERY_MS = 15_000;
const PAGE_SIZE = 50;
const CLIENTS_COUNTED = 100;
const SESSIONS_NAMED = 10;
const LOGINS = { certificate: "Client certificate", psk: "Pre-shared key", jwt: "JSON Web Token",
  hook: "Authentication hook" };
const USER_EXISTS = "This user exists. Use Edit to change it.";
const GROUPS_HINT = "Optional, separated by commas. ACL rules can match them.";

/** It prompts for the password. @param {string} name @param {string} groups */
function putCommand(name, groups) {
  const hash = `quorate --hash-password${name.startsWith("-") ? "=" : " "}${quote(name || "NAME")}`;
  const line = groups ? `printf '%s:%s\\n' "$(${hash})" ${quote(groups)}` : hash;
  return `${line} | quoratectl user put`;
}

/** @param {boolean} required */
function passwordField(required) {
  const input = h("input", { type: "password", autocomplete: "new-password", required });
  const show = h("input", { type: "checkbox",
    onchange: () => { input.type = show.checked ? "text" : "password"; } });
  return { input, toggle: h("label", { class: "row" }, show, "Show password") };
}

/** @param {(name: string) => boolean} exists @returns {Action} */
function addUser(exists) {
  const name = nameInput({ required: true, autofocus: true, oninput: () => name.setCustomValidity(
    exists(name.value) ? USER_EXISTS : "") });
  const password = passwordField(true);
  const passwordRow = field("Password", password.input,
    "Only its hash is stored. The command prompts for it.");
  const kind = h("select", { oninput: () => {
    password.input.required = kind.value === "password";
    passwordRow.hidden = password.toggle.hidden = !password.input.required;
  } }, h("option", { value: "password" }, "A password that you choose"),
  h("option", { value: "secret" }, "A generated secret, for a device"),
  Object.entries(LOGINS).map(([value, text]) => h("option", { value }, `${text}, no password`)));
  const groups = nameInput();
  const groupList = () => splitGroups(groups.value).join(",");
  return {
    title: "Add a user",
    confirm: "Add user",
    fields: [field("Logs in with", kind), field("User name", name), passwordRow, password.toggle,
      field("Groups", groups, GROUPS_HINT)],
    command: () => {
      if (kind.value === "password") return putCommand(name.value, groupList());
      const [user, flags] = [name.value || "NAME", { groups: groupList() }];
      return kind.value === "secret"
        ? `printf '%s\\n' ${quote(user)} | ${quoratectl("user generate", [], flags)}`
        : quoratectl("user put", [user], { "no-password": true, ...flags, login: kind.value });
    },
    run: async () => {
      const user = { name: name.value, groups: groupList() };
      if (await findUser(user.name)) throw new Error(USER_EXISTS);
      if (kind.value === "secret") await putWithSecret(user);
      else await call("Admin/UserPut", kind.value === "password"
        ? { ...user, password: password.input.value }
        : { ...user, no_password: true,
          groups: splitGroups(`${user.groups},$login:${kind.value}`).join(",") });
      return `Added the user ${user.name}.`;
    },
  };
}

/** @param {v1.User} user @returns {Action} */
function editUser({ name, groups: before }) {
  const password = passwordField(false);
  const groups = nameInput({ value: splitGroups(before).join(", ") });
  const groupList = () => splitGroups(groups.value).join(",");
  // The groups on the page may be outdated, so a new password alone does not send them.
  const onlyPassword = () =>
    password.input.value !== "" && groupList() === splitGroups(before).join(",");
  return {
    title: ["Edit the user ", shortLiteral(name)],
    confirm: "Save",
    fields: [field("Groups", groups, GROUPS_HINT),
      field("New password", password.input,
        "Leave it empty to keep the password. A new one disconnects the user's clients."),
      password.toggle],
    command: () => {
      if (onlyPassword()) return quoratectl("user set-password", [name]);
      return password.input.value ? putCommand(name, groupList())
        : quoratectl("user set-groups", [name, groupList()]);
    },
    run: async () => {
      const user = { name, password: password.input.value };
      if (onlyPassword()) await call("Admin/UserSetPassword", user);
      else await call("Admin/UserPut", { ...user, groups: groupList() });
      return `Saved the user ${name}.`;
    },
  };
}

/** @param {string} name @returns {Action} */
function removeUser(name) {
  let left = "";
  return {
    title: ["Remove the user ", shortLiteral(name), "?"],
    confirm: "Remove user",
    danger: true,
    command: () => quoratectl("user remove", [name]),
    preview: async () => {
      await call("Admin/UserRemove", { name, dry_run: true });
      const replies = await collect("Admin/ClientList",
        { only: { user: name }, limit: CLIENTS_COUNTED });
      const listed = replies.flatMap((reply) => reply.clients);
      // The filter treats * as a wildcard.
      const clients = listed.filter(({ user }) => user === name).length;
      const missing = replies.flatMap((reply) => reply.missing);
      const sessions = (await collect("Shards/SessionList", { user: name, limit: CLIENTS_COUNTED }))
        .flatMap((reply) => reply.sessions).filter((each) => each.durable && each.user === name);
      left = sessions.length === 0 ? "" : " Its durable sessions stay and go on queueing, such as " +
        `${sessions.slice(0, SESSIONS_NAMED).map((each) => each.client_id).join(", ")}.`;
      const partial = listed.length >= CLIENTS_COUNTED || missing.length > 0;
      return [notice(clients > 0 || partial ? "warning" : "info",
        "Dry run: the user can be removed. " +
        `This would disconnect ${partial ? "at least " : ""}${plural(clients, "client")}.`,
        " Every login method would refuse its name until it is added again or forgotten."),
      left && notice("warning", `${left.trim()} The command deletes them with --sessions.`),
      missingNotice(missing)];
    },
    run: async () => {
      await call("Admin/UserRemove", { name });
      return `Removed the user ${name}.${left}`;
    },
  };
}

/** @param {v1.User} user @returns {Action} */
function forgetUser({ name, groups }) {
  return {
    title: ["Forget the removed user ", shortLiteral(name), "?"],
    confirm: "Forget user",
    danger: true,
    command: () => quoratectl("user forget", [name]),
    preview: async () => {
      const { opens } = await call("Admin/UserForget", { name, dry_run: true });
      return [notice("warning", "A certificate, key, token, authentication hook or password file " +
        "could then log in with this name again",
        groups ? [", without the groups ", literal(groups)] : "", "."),
      ...opens.map((line) => notice("warning", "This opens ", literal(line), "."))];
    },
    run: async () => {
      await call("Admin/UserForget", { name });
      return `Forgot the user ${name}.`;
    },
  };
}

/** @param {v1.User} user */
function groupsCell({ groups }) {
  return h("div", { class: "row user-groups" },
    groups ? splitGroups(groups).map((group) => badge("info", literal(group)))
      : h("span", { class: "muted" }, "None"));
}

/** @param {number[]} nodes those without auth.cluster_users @param {boolean} here */
function disabledNotice(nodes, here) {
  return nodes.length > 0 && notice("warning",
    `Cluster users are turned off on ${nodes.map(nodeName).join(", ")}. They cannot connect ` +
    `there${here ? ", and this console cannot change them" : ""}. To turn them on, set `,
    h("code", {}, "auth.cluster_users: true"),
    " in each node's configuration and restart it. Clients without credentials are then refused, " +
    "unless ", h("code", {}, "auth.allow_anonymous"), " is true.");
}

class UsersPage {
  /** @type {v1.UserListReply | null} */
  #reply = null;
  /** Whether the reply lists removed users. */
  #ofRemoved = false;
  #changeable = true;
  #warnings = h("div", { class: "stack" });
  #actions = h("div", { class: "row" });
  #list = region();
  /** The cursors that led to this page. @type {string[]} */
  #trail = [];

  /** @param {import("../lib/page.js").Page} page */
  constructor(page) {
    this.search = nameInput({ type: "search", value: page.params.get("q") ?? "",
      placeholder: "Name or group", oninput: () => {
        page.remember({ q: this.search.value });
        this.#turnTo([]);
      } });
    this.removed = h("input", { type: "checkbox", onchange: () => this.#turnTo([]) });
    page.show({ title: "Access", lead: "Who may connect, and which topics they may use." },
      accessTabs("Users"), this.#warnings,
      card({ title: "Cluster users", actions: this.#actions },
        h("p", { class: "muted" }, "These users can connect to every node that has ",
          h("code", {}, "auth.cluster_users: true"), ". Users of password files, certificates, " +
          "JSON Web Tokens and authentication hooks are listed only if they are added here."),
        h("div", { class: "user-search" }, field("Search users", this.search)),
        h("label", { class: "row" }, this.removed, "Show removed users, whose names are refused"),
        this.#list));
    this.reload = page.poll((signal) => this.#load(signal), EVERY_MS);
    if (hasRole("operate")) page.poll((signal) => this.#checkOption(signal), EVERY_MS);
  }

  /** @param {AbortSignal} signal */
  async #load(signal) {
    const ofRemoved = this.removed.checked;
    this.#reply = await call(ofRemoved ? "Admin/RemovedUserList" : "Admin/UserList",
      { text: this.search.value.trim(), limit: PAGE_SIZE, after: this.#trail.at(-1) }, signal);
    this.#ofRemoved = ofRemoved;
    if (this.#reply.users.length === 0 && this.#trail.length > 0) this.#turnTo([]);
    else this.#show();
  }

  /** @param {string[]} trail */
  #turnTo(trail) {
    this.#trail = trail;
    this.reload();
  }

  /** @param {v1.UserListReply} reply */
  #pager({ users, next, total }) {
    const trail = this.#trail;
    const first = trail.length * PAGE_SIZE;
    /** @param {string} label @param {string[] | false} to */
    const button = (label, to) => h("button", { type: "button", class: "small",
      "aria-disabled": !to && "true", onclick: () => to && this.#turnTo(to) }, label);
    return (first > 0 || next !== "") && h("div", { class: "row end", "data-key": "pager" },
      h("span", { class: "muted" }, `${count(first + 1)}–${count(first + users.length)}`,
        this.search.value.trim() === "" && !this.#ofRemoved && ` of ${count(total)}`),
      button("Previous", first > 0 && trail.slice(0, -1)),
      button("Next", next !== "" && [...trail, next]));
  }

  /** @param {AbortSignal} signal */
  async #checkOption(signal) {
    const [{ options, missing }, { answered_by: self }] = await Promise.all([
      call("Upkeep/OptionList", { name: "auth.cluster_users" }, signal),
      call("Upkeep/RoleShow", {}, signal)]);
    const off = options.filter(({ value }) => value !== "true").map(({ node }) => node);
    this.#changeable = !off.includes(self);
    update(this.#warnings, disabledNotice(off, !this.#changeable), missingNotice(missing));
    this.#show();
  }

  /** @param {string} label @param {string} className @param {() => Action} make */
  #button(label, className, make) {
    return this.#changeable && actionButton({ label, role: "admin", class: className },
      () => ({ ...make(), done: () => reloadTwice(this.reload) }));
  }

  /** @param {v1.UserListReply} reply */
  #showRemoved(reply) {
    update(this.#actions);
    update(this.#list, table({
      rows: reply.users,
      key: (user) => user.name,
      empty: "No removed user was found.",
      columns: [
        { title: "User name", cell: (user) => [literal(user.name),
          user.from_file && h("small", {}, "from a password file")] },
        { title: "Former groups", cell: (user) => !user.from_file && groupsCell(user) },
        { title: "Actions", numeric: true, cell: (user) => h("div", { class: "row end" },
          actionButton({ label: "Forget", role: "admin", class: "small" },
            () => ({ ...forgetUser(user), done: () => reloadTwice(this.reload) }))) }],
    }), this.#pager(reply));
  }

  #show() {
    if (!this.#reply) return;
    if (this.#ofRemoved) {
      this.#showRemoved(this.#reply);
      return;
    }
    const { users, total } = this.#reply;
    const none = this.#changeable && hasRole("admin")
      ? "There are no cluster users yet. Add one for each device or application."
      : "There are no cluster users.";
    update(this.#actions, badge("neutral", plural(total, "user")),
      this.#button("Import users", "", importUsers),
      this.#button("Add user", "primary",
        () => addUser((name) => users.some((user) => user.name === name))));
    update(this.#list, table({
      rows: users,
      key: (user) => user.name,
      empty: total > 0 ? "No user or group matches the search." : none,
      columns: [
        { title: "User name", cell: (user) => [literal(user.name),
          user.no_password && h("small", {}, "no password"),
          user.owner && h("small", {}, "applied by ", literal(user.owner))] },
        { title: "Groups", cell: groupsCell },
        { title: "Actions", numeric: true, cell: (user) => h("div", { class: "row end" },
          this.#button("Edit", "small", () => editUser(user)),
          this.#button("Remove", "small", () => removeUser(user.name))) }],
    }), this.#pager(this.#reply));
  }
}

/** @param {import("../lib/page.js").Page} page */
export function render(page) {
  new UsersPage(page);
}
