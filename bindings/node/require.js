// In an ES module that esbuild has bundled, CommonJS code can load Node's own modules only through a global `require`.
// This provides one until the package has been loaded.

import module from "node:module";

const isMissing = !("require" in globalThis);

if (isMissing) {
  globalThis.require = (name) => Reflect.get(module, "createRequire")(process.execPath)(name);
}

export function removeGlobalRequire() {
  if (isMissing) {
    delete globalThis.require;
  }
}
