/**
 * The actions that need collections. They are one module to import, and so one file of the bundle.
 */
export { listCollections } from "./list.ts";
export { migrateFile } from "./migrate.ts";
export { countRecords, getRecord, scanRecords } from "./reads.ts";
export { deleteRecords, putRecord } from "./writes.ts";
