// The form that exchanges an admin token for a session.

import { logIn, messageOf } from "./lib/api.js";
import { commandLine, quoratectl } from "./lib/command.js";
import { h, update } from "./lib/dom.js";
import { field, notice } from "./lib/widgets.js";

/**
 * @param {string} problem why the form is shown, or ""
 * @param {(user: import("./lib/api.js").User) => void} done
 */
export function showLogin(problem, done) {
  const token = h("input", { type: "password", name: "token", required: true,
    autocomplete: "current-password" });
  const errors = h("div", { class: "stack" }, problem && notice("warning", problem));
  /** @param {SubmitEvent} event */
  const submit = async (event) => {
    event.preventDefault();
    try {
      done(await logIn(token.value.trim()));
    } catch (error) {
      update(errors, notice("critical", messageOf(error)));
      token.select();
    }
  };
  document.title = "Log in · Quorate";
  document.body.replaceChildren(h("main", { class: "login" },
    h("form", { class: "card", onsubmit: submit },
      h("h1", { class: "brand" }, h("img", { src: "icon.svg", alt: "" }), "Quorate"),
      errors, field("Admin token", token), h("button", { class: "primary" }, "Log in"),
      h("p", { class: "muted" }, "To get a token, run this on a node:"),
      commandLine(quoratectl("token issue", ["NAME"], { role: "admin", for: "1d" })))));
  token.focus();
}
