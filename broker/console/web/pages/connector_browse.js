// Browses an OPC UA server or BACnet devices, and gives the YAML of the points that are ticked.

import { call, hasRole } from "../lib/api.js";
import { commandLine, quoratectl, withInput } from "../lib/command.js";
import { h, update } from "../lib/dom.js";
import { plural } from "../lib/format.js";
import { TickedPoints } from "./browse_points.js";
import { BrowseTree } from "./browse_tree.js";
import { copyableBlock } from "./connector_parts.js";

/** It is no form, since it also stands in that of a definition. */
export class BrowseBox {
  #listed = h("div", { class: "stack" });
  /** Each listing opens a session, and controllers have few. @type {Promise<unknown>} */
  #lastListing = Promise.resolve();

  /** @param {() => {name: string, text: string}} definition no text: the stored one */
  constructor(definition) {
    const allowed = hasRole("admin");
    this.element = h("div", { class: "stack browse" },
      h("div", { class: "row" }, h("button", { type: "button", "aria-disabled": !allowed && "true",
        title: !allowed && "Needs the role admin",
        onclick: () => allowed && this.#start(definition()) }, "Browse"),
      h("small", {}, allowed ? "Lists what the remote system offers. Nothing is written or stored."
        : "Needs the role admin.")),
      this.#listed);
  }

  /**
   * The tree keeps to this text, so points can be pasted into the editor meanwhile.
   * @param {{name: string, text: string}} definition
   */
  #start({ name, text }) {
    const ticked = new TickedPoints();
    const points = h("div", { class: "stack browse-points" });
    const showPoints = () => update(points,
      h("p", { class: "muted", role: "status" }, ticked.size === 0
        ? "Tick points, by a click or with the space bar, to get their YAML."
        : `${plural(ticked.size, "point")}, to paste under points: in the definition.`),
      ticked.size > 0 && copyableBlock(ticked.yaml(), "Copy YAML"));
    const list = (/** @type {string} */ from) => {
      const listing = this.#lastListing.then(() => {
        if (!points.isConnected) throw new Error("The tree was closed.");
        return call("Connectors/ConnectorBrowse", { name, text, from, depth: 1 });
      });
      this.#lastListing = listing.catch(() => undefined);
      return listing;
    };
    const command = quoratectl("connector browse", name ? [name] : [], { file: text && "-" });
    this.#listed.replaceChildren(new BrowseTree(list, ticked, showPoints).element, points,
      commandLine(text ? withInput(command, text) : command));
    showPoints();
  }
}
