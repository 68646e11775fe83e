const { default: css } = require("@eslint/css");
const { configs } = require("@eslint/js");
const globals = require("globals");

module.exports = [
  { files: ["**/*.{js,cjs,mjs}"], ...configs.recommended },
  { files: ["io-mio/*/page/**/*.js", "engine/*/src/view.js"], languageOptions: { globals: globals.browser } },
  // These run in Node.js, and hand functions to the page.
  { files: ["io-mio/web/browser/**/*.js"], languageOptions: { globals: { ...globals.nodeBuiltin, ...globals.browser } } },
  {
    files: [".ci/*.cjs", "deploy/**/*.js", "tests/**/*.js"],
    languageOptions: { sourceType: "commonjs", globals: globals.node },
  },
  {
    files: ["**/*.css"],
    language: "css/css",
    plugins: { css },
    rules: {
      ...css.configs.recommended.rules,
      // Scripts and other files set variables.
      "css/no-invalid-properties": ["error", { allowUnknownVariables: true }],
      // A browser without these loses a nicety.
      "css/use-baseline": ["error", { allowProperties: ["accent-color", "resize", "user-select"] }],
      // `[hidden]` must win over every `display`.
      "css/no-important": "off",
    },
  },
];
