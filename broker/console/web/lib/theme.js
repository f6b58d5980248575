// Light or dark: as the system says, until the user chooses.

import { h } from "./dom.js";

const system = matchMedia("(prefers-color-scheme: dark)");

function isDark() {
  const chosen = localStorage.getItem("theme");
  return chosen ? chosen === "dark" : system.matches;
}

export function applyTheme() {
  document.documentElement.dataset.theme = isDark() ? "dark" : "light";
  dispatchEvent(new Event("themechange"));
}

/** @param {AbortSignal} signal */
export function themeButton(signal) {
  const text = () => (isDark() ? "Light theme" : "Dark theme");
  const toggle = () => {
    if (isDark() === system.matches) localStorage.setItem("theme", isDark() ? "light" : "dark");
    else localStorage.removeItem("theme");
    applyTheme();
  };
  const button = h("button", { type: "button", class: "small", onclick: toggle }, text());
  addEventListener("themechange", () => (button.textContent = text()), { signal });
  return button;
}

system.addEventListener("change", applyTheme);
