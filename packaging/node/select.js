// The package `ottla` has no program. npm installs the one of its optional dependencies that fits the machine.
"use strict";

const name = `@ottla/${process.platform}-${process.arch}`;

try {
  require.resolve(name);
} catch (cause) {
  throw new Error(`${name} is missing: install it, or install ottla without --omit=optional`, { cause });
}

/** @type {typeof import("./index.js")} */
const { program, start } = require(name);

module.exports = { program, start };
