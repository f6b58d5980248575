// Every change goes through this dialog, which shows its dry run and its quoratectl command.

import { hasRole, messageOf } from "./api.js";
import { commandLine } from "./command.js";
import { h, update } from "./dom.js";
import { notice, toast } from "./widgets.js";

/**
 * The functions read the fields; `command` and `preview` are called again when one changes.
 * @typedef {object} Action
 * @property {import("./dom.js").Content} title
 * @property {string} confirm the text of the button
 * @property {boolean} [danger]
 * @property {HTMLElement[]} [fields]
 * @property {EventTarget[]} [notPreviewed] inputs that do not affect the dry run, which is audited
 * @property {() => string} command
 * @property {() => Promise<import("./dom.js").Content>} [preview] a dry run, which has to succeed
 * @property {boolean} [previewOnRequest] by a button instead of while typing, as each is audited
 * @property {string} [previewHint] shown until that button is pressed
 * @property {() => boolean} [doubtful] whether the last dry run advises against the action
 * @property {() => Promise<string | Node>} run returns the message of success
 * @property {() => void} [done]
 */

const PREVIEW_DELAY_MS = 400;

/** A failed dry run that has more to show than its message. */
export class PreviewError extends Error {
  /** @param {string} message @param {Node[]} more */
  constructor(message, more) {
    super(message);
    this.more = more;
  }
}

/** @param {unknown} error */
function failureView(error) {
  return [notice("critical", messageOf(error)), ...(error instanceof PreviewError ? error.more : [])];
}

class ActionDialog {
  #command = h("div");
  #result = h("div", { class: "stack result", "aria-live": "polite" });
  #edition = 0;
  #timer = 0;

  /** @param {Action} action */
  constructor(action) {
    this.action = action;
    this.confirm = h("button", { class: action.danger ? "danger" : "primary" }, action.confirm);
    const cancel = h("button", { type: "button", autofocus: !action.fields?.length,
      onclick: () => { this.dialog.close(); } }, "Cancel");
    const dryRun = action.previewOnRequest && h("button", { type: "button",
      onclick: () => { if (this.form.reportValidity()) this.#preview(); } }, "Dry run");
    this.form = h("form", { class: "stack", oninput: (event) => this.#input(event),
      onsubmit: (event) => this.#submit(event) },
    h("h2", { id: "action-title" }, action.title), action.fields, this.#result,
    h("div", { class: "field" }, h("span", {}, "Equivalent command"), this.#command),
    h("div", { class: "row end" }, cancel, dryRun, this.confirm));
    this.dialog = h("dialog", { "aria-labelledby": "action-title" }, this.form);
    this.dialog.onclose = () => {
      clearTimeout(this.#timer);
      this.dialog.remove();
    };
    document.body.append(this.dialog);
    this.dialog.showModal();
    this.#edited(0);
  }

  /** @param {{target: EventTarget}} event */
  #input({ target }) {
    const { command, notPreviewed } = this.action;
    if (notPreviewed?.includes(target)) update(this.#command, commandLine(command()));
    else this.#edited(PREVIEW_DELAY_MS);
  }

  /** @param {number} delayMs */
  #edited(delayMs) {
    ++this.#edition;
    const { command, confirm, preview, previewOnRequest, previewHint } = this.action;
    update(this.#command, commandLine(command()));
    if (!preview) return;
    this.confirm.disabled = true;
    this.confirm.textContent = confirm;
    clearTimeout(this.#timer);
    if (previewOnRequest) {
      update(this.#result, h("p", { class: "muted" },
        previewHint ?? "Start a dry run to see the effect first."));
    } else if (this.form.checkValidity()) {
      this.#timer = setTimeout(() => this.#preview(), delayMs);
    } else {
      update(this.#result);
    }
  }

  async #preview() {
    const edition = ++this.#edition;
    const { confirm, doubtful, preview, previewOnRequest } = this.action;
    if (!preview) return;
    if (previewOnRequest) this.confirm.disabled = true;
    if (previewOnRequest || !this.#result.hasChildNodes()) {
      update(this.#result, h("p", { class: "muted" }, "Checking…"));
    }
    const [valid, shown] = await preview().then(
      (content) => /** @type {const} */ ([true, content]),
      (error) => /** @type {const} */ ([false, failureView(error)]));
    if (edition !== this.#edition) return;
    update(this.#result, shown);
    this.confirm.disabled = !valid;
    this.confirm.textContent = valid && doubtful?.() ? `${confirm} anyway` : confirm;
    if (previewOnRequest) this.#result.scrollIntoView({ block: "nearest" });
  }

  /** @param {SubmitEvent} event */
  async #submit(event) {
    event.preventDefault();
    if (this.form.inert) return;
    this.form.inert = true;
    try {
      const message = await this.action.run();
      this.dialog.close();
      toast(message);
      this.action.done?.();
    } catch (error) {
      // The user may have closed the dialog meanwhile, and still has to learn of the failure.
      if (!this.dialog.open) {
        document.body.append(this.dialog);
        this.dialog.showModal();
      }
      update(this.#result, notice("critical", messageOf(error)));
      this.form.inert = false;
      this.confirm.focus();
    }
  }
}

/**
 * A button that opens the dialog of an action. Without `role` it is disabled and says why.
 * @param {{label: string, role: v1.Role, class?: string}} button
 * @param {() => Action} make
 */
export function actionButton({ label, role, class: className }, make) {
  const allowed = hasRole(role);
  // With its key, a refresh cannot turn the focused button into another action.
  return h("button", { type: "button", class: className, "aria-disabled": !allowed && "true",
    title: !allowed && `Needs the role ${role}`, "data-key": `action ${label}`,
    onclick: () => allowed && new ActionDialog(make()) }, label);
}
