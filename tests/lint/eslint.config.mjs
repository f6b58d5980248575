import js from "@eslint/js";
import globals from "globals";

const PARSES_HTML = ["innerHTML", "outerHTML", "insertAdjacentHTML", "srcdoc"];

export default [
  js.configs.recommended,
  { rules: { eqeqeq: "error", "no-eval": "error", "no-var": "error", "prefer-const": "error",
    "no-unused-vars": ["error", { argsIgnorePattern: "^_" }] } },
  { files: ["tests/**"], languageOptions: { globals: globals.node } },
  {
    ignores: ["tests/**"],
    languageOptions: { globals: { ...globals.browser, Chart: "readonly" } },
    rules: { "no-restricted-properties": ["error", ...PARSES_HTML.map((property) =>
      ({ property, message: "Build elements with h(), so that text stays text." }))] },
  },
];
