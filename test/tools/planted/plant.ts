/**
 * Makes a copy of the built project with a bug in its engine. The working tree is never touched.
 */
import { spawnSync } from "node:child_process";
import {
  copyFileSync,
  mkdirSync,
  readdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { transform } from "esbuild";
import type { Edit, PlantedBug } from "./bug.ts";
import type { Files } from "./switches.ts";
import { SIMULATED_FOLDERS } from "../../../cli/sim/coverage/simulated.ts";

/** What it takes to run the simulator. */
const BUILT = `engine runtime client backup server embedded sim scenarios proptest web cli bundle
  test/tools/planted test/rig`
  .split(/\s+/)
  .map((folder) => `dist/${folder}`);
/** What it takes to type-check the engine. */
const SOURCES = [...SIMULATED_FOLDERS, "scripts/lib-es5"];

/**
 * Does `work` with a copy of the project at `root` that has the bug. Throws if the bug cannot be
 * planted. A search accepts any failure, so it needs `typeCheck` to rule out an outdated edit. A
 * replay expects one specific failure, and transpiles only the edited files.
 */
export const planting = <T>(
  root: string,
  bug: PlantedBug,
  work: (copy: string) => Promise<T>,
  typeCheck = true,
): Promise<T> =>
  copying(
    root,
    bug.id,
    async (copy) => {
      for (const [file, code] of await editedCode(root, bug)) writeFileSync(join(copy, file), code);
      if (typeCheck) {
        for (const [file, text] of editedFiles(root, bug)) writeFileSync(join(copy, file), text);
        checkTypes(copy, bug);
      }
      return work(copy);
    },
    typeCheck,
  );

/** Does `work` with a copy of the built project at `root`, which is removed afterwards. */
async function copying<T>(
  root: string,
  name: string,
  work: (copy: string) => Promise<T>,
  withSources = true,
): Promise<T> {
  const copy = mkdtempSync(join(tmpdir(), `rutile-${name}-`));
  const remove = (): void => rmSync(copy, { recursive: true, force: true });
  process.on("exit", remove);
  try {
    for (const subdirectory of withSources ? [...BUILT, ...SOURCES] : BUILT)
      copyFolder(join(root, subdirectory), join(copy, subdirectory), BUILT.includes(subdirectory));
    for (const file of [
      "package.json",
      "dist/package.json",
      "tsconfig.base.json",
      "tsconfig.pure.json",
    ])
      copyFileSync(join(root, file), join(copy, file));
    symlinkSync(realpathSync(join(root, "node_modules")), join(copy, "node_modules"), "junction");
    return await work(copy);
  } finally {
    process.off("exit", remove);
    remove();
  }
}

function copyFolder(from: string, to: string, isBuilt: boolean): void {
  mkdirSync(to, { recursive: true });
  for (const entry of readdirSync(from, { withFileTypes: true })) {
    const { name } = entry;
    if (entry.isDirectory()) copyFolder(join(from, name), join(to, name), isBuilt);
    else if (!isBuilt || !/\.(d\.ts|map|test\.js)$/.test(name))
      copyFileSync(join(from, name), join(to, name));
  }
}

/** The path from the root, and the code with the bug, of each built file that the bug changes. */
export const editedCode = (root: string, bug: PlantedBug): Promise<Files> =>
  transpiled(editedFiles(root, bug));

/** The same without any bug, of each file that one of `bugs` changes. */
export function originalCode(root: string, bugs: readonly PlantedBug[]): Promise<Files> {
  const files = new Set(bugs.flatMap(({ edits }) => edits.map(({ file }) => file)));
  return transpiled(
    new Map([...files].map((file) => [file, readFileSync(join(root, file), "utf8")])),
  );
}

async function transpiled(sources: Files): Promise<Files> {
  const files = [...sources].map(async ([file, text]) => {
    // Keeps the imports that an edit leaves unused, as the compiler does.
    const tsconfigRaw = { compilerOptions: { verbatimModuleSyntax: true } };
    const { code } = await transform(text, { loader: "ts", target: "node26", tsconfigRaw });
    const path = join("dist", file.replace(/\.ts$/, ".js"));
    return [path, code.replace(/((?:from|import) "\.[^"]*)\.ts"/g, '$1.js"')] as const;
  });
  return new Map(await Promise.all(files));
}

/** The source text, with the bug, of each file that the bug changes. */
function editedFiles(root: string, { id, edits }: PlantedBug): Files {
  const files = new Map<string, string>();
  for (const edit of edits) {
    const text = files.get(edit.file) ?? readFileSync(join(root, edit.file), "utf8");
    const problem = problemOf(edit, text);
    if (problem !== undefined) throw new Error(`${id}: ${problem}`);
    files.set(
      edit.file,
      text.replace(edit.find, () => edit.replace),
    );
  }
  return files;
}

function checkTypes(copy: string, { id }: PlantedBug): void {
  const config = { extends: "./tsconfig.pure.json", include: SIMULATED_FOLDERS };
  writeFileSync(join(copy, "tsconfig.json"), JSON.stringify(config));
  const tsc = [join(copy, "node_modules/typescript/bin/tsc"), "--noEmit"];
  const { status, stdout, stderr } = spawnSync(process.execPath, tsc, {
    cwd: copy,
    encoding: "utf8",
  });
  if (status !== 0) throw new Error(`${id}: does not compile: ${stdout}${stderr}`);
}

/** Why `edit` can't be applied to its file's `text`, if it can't. */
export function problemOf(edit: Edit, text: string): string | undefined {
  const places = text.split(edit.find).length - 1;
  if (places === 1) return undefined;
  const found = places === 0 ? "does not occur" : `occurs ${places} times`;
  return `${edit.file}: "${edit.find.trim().split("\n")[0]}" ${found} there`;
}
