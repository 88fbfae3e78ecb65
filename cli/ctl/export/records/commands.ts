/** The actions of `import` and `export` with `--collection`, as one module to import. */
export { exportRecords } from "./export.ts";
export { importRecords } from "./import.ts";
