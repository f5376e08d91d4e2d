export * from "./dexlock.cjs";
