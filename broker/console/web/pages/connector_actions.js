// What an administrator can do to connectors.

import { PreviewError, actionButton } from "../lib/action.js";
import { call, messageOf } from "../lib/api.js";
import { nodeName } from "../lib/cluster.js";
import { quoratectl, withInput } from "../lib/command.js";
import { h } from "../lib/dom.js";
import { plural } from "../lib/format.js";
import { field, notice } from "../lib/widgets.js";
import { BrowseBox } from "./connector_browse.js";
import { EXAMPLE, EXAMPLES } from "./connector_examples.js";
import { BROWSED_KINDS, untrustedCertificates } from "./connector_parts.js";
import { TryBox } from "./connector_try.js";

/** Puts a starting text into the editor. @param {HTMLTextAreaElement} yaml */
function kindField(yaml) {
  const drafts = { ...EXAMPLES };
  let [shown] = Object.keys(drafts);
  const kind = h("select", {}, Object.keys(drafts).map((title) => h("option", {}, title)));
  kind.onchange = () => {
    drafts[shown] = yaml.value;
    shown = kind.value;
    yaml.value = drafts[shown];
    yaml.dispatchEvent(new Event("input", { bubbles: true }));
  };
  return field("Kind", kind);
}

/** @param {v1.ConnectorChangeReply} reply */
function warnings(reply) {
  return reply.warnings.map((text) => notice("warning", `Warning: ${text}`));
}

/** @param {v1.ConnectorChangeReply_Entry} entry @param {string | undefined} edited */
function plannedChange({ name, change }, edited) {
  if (change === "unchanged") return notice("info", `${name} stays as it is.`);
  if (change !== "created") {
    return notice(name === edited ? "info" : "warning",
      `The definition of ${name} will be replaced. Its queue stays.`);
  }
  return notice("info", `${name} will be created.`);
}

/** Tests definitions that are not saved. @param {string} text */
async function farSideTest(text) {
  try {
    const { results, missing } = await call("Connectors/ConnectorTest", { text });
    return { ran: true, passed: missing.length === 0 && results.every(({ ok }) => ok), shown: [
      ...results.map(({ name, node, ok, detail }) => notice(ok ? "ok" : "critical",
        `The test of ${name} ${ok ? "passed" : "failed"}${node ? ` on ${nodeName(node)}` : ""}` +
        (detail ? `: ${detail}` : "."))),
      ...untrustedCertificates(results),
      ...missing.map(({ node, why }) =>
        notice("critical", `${nodeName(node)} did not run the test: ${why}`))] };
  } catch (error) {
    return { ran: false, passed: false,
      shown: [notice("critical", `The test did not run: ${messageOf(error)}`)] };
  }
}

/**
 * Shown while the editor's text names a kind that can be browsed.
 * @param {HTMLTextAreaElement} yaml @param {() => {name: string, text: string}} edited
 */
function browseSection(yaml, edited) {
  const section = h("details", {}, h("summary", {}, "Find points"), new BrowseBox(edited).element);
  const namesKind = new RegExp(`\\b(${BROWSED_KINDS.join("|")})["']?\\s*:`);
  const offer = () => {
    section.hidden = !namesKind.test(yaml.value);
  };
  yaml.addEventListener("input", offer);
  offer();
  return section;
}

/**
 * @param {{name: string, definition: string} | null} stored null: a new connector
 * @param {() => void} done
 */
export function editButton(stored, done) {
  const button = stored ? { label: "Edit" } : { label: "Add connector", class: "primary" };
  return actionButton({ ...button, role: "admin" }, () => {
    const yaml = h("textarea", { class: "definition", rows: 11, required: true, wrap: "off",
      spellcheck: "false", autocapitalize: "off" }, stored?.definition ?? EXAMPLE);
    const put = (dry_run = false) => call("Connectors/ConnectorPut", { text: yaml.value, dry_run });
    /** The server's error begins with "definition:LINE: ". @param {unknown} error */
    const withLine = (error) => {
      const [, line, cause] = /^definition:(\d+): (.*)$/s.exec(messageOf(error)) ?? [];
      if (!line) throw error;
      const source = yaml.value.split("\n")[Number(line) - 1]?.trim().slice(0, 200);
      throw new Error(`Line ${line}: ${cause}${source ? `\n${source}` : ""}`);
    };
    // The text may define it under another name.
    const edited = () => ({ text: yaml.value,
      name: stored && yaml.value.includes(`  ${stored.name}:`) ? stored.name : "" });
    const trial = new TryBox(edited);
    yaml.addEventListener("input", () => trial.clear());
    const browse = browseSection(yaml, edited);
    let failed = false;
    return {
      title: stored ? `Edit ${stored.name}` : "Add a connector",
      confirm: "Save",
      fields: [...(stored ? [] : [kindField(yaml)]), field("Definition", yaml,
        "YAML. Passwords, tokens and keys are named by file, never written here."),
      h("details", {}, h("summary", {}, "Try it with a sample message"), trial.element),
      browse],
      command: () => withInput(quoratectl("connector put"), yaml.value),
      previewOnRequest: true,
      previewHint: "Start a dry run first. It tests the remote system, and sends no message.",
      preview: async () => {
        const text = yaml.value;
        // What may not be saved is not tested either, but for a gateway that has no points yet:
        // it has to trust its far side before they can be browsed.
        const reply = await put(true).catch(withLine).catch(async (error) => {
          if (browse.hidden) throw error;
          const { ran, shown } = await farSideTest(text);
          throw ran ? new PreviewError(messageOf(error), shown) : error;
        });
        const { passed, shown } = await farSideTest(text);
        failed = !passed;
        return [shown, reply.connectors.map((entry) => plannedChange(entry, stored?.name)),
          stored && reply.connectors.every(({ name }) => name !== stored.name) &&
            notice("warning", `${stored.name} is not in this text. It stays until it is removed.`),
          warnings(reply)];
      },
      doubtful: () => failed,
      run: () => put().then((reply) =>
        reply.connectors.map(({ name, change }) => `${name} was ${change}.`).join(" ")),
      done,
    };
  });
}

/** Pause, or resume if it is paused. @param {v1.Connector} connector @param {() => void} done */
export function pauseButton({ name, state }, done) {
  const paused = state === "paused" || state === "quarantined";
  const label = paused ? "Resume" : "Pause";
  const change = (dry_run = false) =>
    call(paused ? "Connectors/ConnectorResume" : "Connectors/ConnectorPause", { name, dry_run });
  const effect = paused ? "It will reconnect to its remote system and send what has been queued."
    : "It will disconnect from its remote system. Its queue goes on filling, up to its limit. " +
      "QoS 0 messages are lost meanwhile, unless it has qos0: persist.";
  return actionButton({ label, role: "operate" }, () => ({
    title: `${label} ${name}`,
    confirm: label,
    command: () => quoratectl(`connector ${label.toLowerCase()}`, [name]),
    preview: () => change(true).then((reply) => [notice("info",
      reply.connectors[0]?.change === "unchanged" ? "Nothing will change." : effect),
    warnings(reply)]),
    run: () => change().then(() => `${name} was ${paused ? "resumed" : "paused"}.`),
    done,
  }));
}

/** @param {string} name @param {(reply: v1.ConnectorTestReply) => void} show */
export function testButton(name, show) {
  return actionButton({ label: "Test", role: "admin" }, () => {
    const all = h("input", { type: "checkbox" });
    return {
      title: `Test ${name}`,
      confirm: "Test",
      fields: [
        h("p", {}, "Checks the remote system from the node that runs it. No message is sent."),
        h("label", { class: "row" }, all, "From all nodes that may run it")],
      command: () => quoratectl("connector test", [name], { "all-nodes": all.checked }),
      run: async () => {
        const reply = await call("Connectors/ConnectorTest", { name, all_nodes: all.checked });
        show(reply);
        const failed = [...reply.results.filter(({ ok }) => !ok).map(({ node, detail }) =>
          (node ? `The test failed on ${nodeName(node)}: ${detail}` : detail)),
        ...reply.missing.map(({ node, why }) => `${nodeName(node)} did not answer: ${why}`)];
        if (failed.length) throw new Error(failed.join("\n"));
        return `The test passed on ${reply.results.map(({ node }) => nodeName(node)).join(", ")}.`;
      },
    };
  });
}

/** @param {v1.Connector} connector @param {() => void} done */
export function removeButton({ name, kind }, done) {
  const remove = (dry_run = false) => call("Connectors/ConnectorRemove", { name, dry_run });
  const discarded = (/** @type {v1.ConnectorChangeReply} */ reply) =>
    plural(reply.connectors[0].discarded, `${kind === "history" ? "recorded" : "queued"} message`);
  return actionButton({ label: "Remove", role: "admin" }, () => ({
    title: `Remove ${name}`,
    confirm: "Remove",
    danger: true,
    command: () => quoratectl("connector remove", [name], { yes: true }),
    preview: () => remove(true).then((reply) => [notice("warning",
      `The definition will be deleted and ${discarded(reply)} discarded. This cannot be undone.`),
    warnings(reply)]),
    run: () => remove().then((reply) => `${name} was removed with ${discarded(reply)}.`),
    done,
  }));
}
