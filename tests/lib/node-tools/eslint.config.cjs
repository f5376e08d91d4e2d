// The rules for tests/lint/javascript, which sets NODE_PATH.
"use strict";

const js = require("@eslint/js");
const globals = require("globals");

module.exports = [
  js.configs.recommended,
  {
    languageOptions: {globals: globals.node},
    rules: {"no-unused-vars": ["error", {varsIgnorePattern: "^_$"}]},
  },
];
