import js from "@eslint/js";
import globals from "globals";

const rules = { ...js.configs.recommended.rules, eqeqeq: "error", "prefer-const": "error" };

// Patterns are relative to the repository root, where the `lint` script of package.json starts ESLint.
export default [
  // The other scripts of the report pages predate these checks.
  { ignores: ["target", "crates/report/page/campaign.js", "crates/report/page/run/{axis,data,draw,labels,main,model,panels,words}.js"] },
  { files: ["crates/playground/site/*.js"], languageOptions: { globals: globals.browser }, rules },
  {
    // These are concatenated into one script.
    files: ["crates/report/page/**/*.js"],
    languageOptions: { sourceType: "script", globals: { ...globals.browser, commandName: "readonly", nodeName: "readonly" } },
    rules,
  },
  {
    files: ["crates/report/page/run/overview.js"],
    languageOptions: { globals: Object.fromEntries(["Spacing", "roundInterval", "roundNumber", "roundTicks", "shortDuration"].map((name) => [name, "readonly"])) },
  },
];
