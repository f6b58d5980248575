/** @param {import("../lib/page.js").Page} page */
export function render(page) {
  page.show({ title: "audit" });
}
