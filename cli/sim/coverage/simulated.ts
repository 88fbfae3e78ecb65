/** The folders of the database that the simulator runs. They compile without Node's types. */
export const SIMULATED_FOLDERS: readonly string[] = [
  "engine",
  "client/core",
  "backup/core",
  "server/plugins/core",
];

/** `file` is a path from the root of the repository. */
export const isSimulated = (file: string): boolean =>
  SIMULATED_FOLDERS.some((folder) => file.startsWith(`${folder}/`));
