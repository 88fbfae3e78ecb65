/** Turns a folder of `.proto` files into a folder of TypeScript modules. */
import { mkdirSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { writeChanged } from "../write-changed.mjs";
import { emitCodecs, emitMessages } from "./emit.mjs";
import { loadFiles } from "./model.mjs";
import { storedMessages } from "./stored.mjs";

const protocol = new URL("../../engine/protocol/", import.meta.url);
export const PROTO_FOLDER = fileURLToPath(new URL("proto/", protocol));
export const GEN_FOLDER = fileURLToPath(new URL("gen/", protocol));

/** Leaves unchanged files untouched: the compiler is incremental, and tests may be reading them. */
export function generate(folder) {
  const files = loadFiles(PROTO_FOLDER);
  const stored = storedMessages(files);
  const modules = new Map(
    files.flatMap((file) => [
      [`${file.name}.messages.ts`, indented(emitMessages(file, stored))],
      [`${file.name}.ts`, indented(emitCodecs(file, stored))],
    ]),
  );
  mkdirSync(folder, { recursive: true });
  for (const name of readdirSync(folder)) if (!modules.has(name)) rmSync(join(folder, name));
  for (const [name, text] of modules) writeChanged(join(folder, name), text);
}

/** Indents by braces. Prettier would take ten seconds of every build. */
function indented(text) {
  let depth = 0;
  const lines = text.split("\n").map((line) => {
    if (line.startsWith("}")) depth -= 1;
    const result = line === "" ? "" : "  ".repeat(depth) + line;
    if (line.endsWith("{")) depth += 1;
    return result;
  });
  return lines.join("\n");
}
