// Divides each generated protobuf module in two for the bundle. rutile/embedded passes messages as
// objects, so it loads only the part that makes them, and the codecs of those that it stores. Other
// modules also import `NAME.wire.ts`, which adds the remaining codecs to the same objects.
import { readFileSync } from "node:fs";
import { basename } from "node:path";
import { transform } from "esbuild";

const GENERATED = /\/protocol\/gen\/\w+\.ts$/;
const IMPORT = /^import (?:\{([^}]*)\}|\* as (\w+)) from "([^"]+)";\n/gm;
const CODEC = /^export const (\w+): MessageCodec<\w+> =\s+messageCodec\(\s*("[\w.]+"),[^)]*\);$/gm;
const WIRE_FUNCTION = /^export function (?:read|write)(\w+)\([^{]*\{(?:\}|[^]*?\n\})$/gm;

const isGenerated = (file) => GENERATED.test(file.replaceAll("\\", "/"));
export const wireFileOf = (file) => file.replace(/\.ts$/, ".wire.ts");

/** The two texts of each generated file among `files`, which are those of rutile/embedded. */
export async function divideCodecs(files) {
  const texts = new Map(
    files.filter(isGenerated).map((file) => [file, readFileSync(file, "utf8")]),
  );
  const named = await Promise.all(files.filter((file) => !isGenerated(file)).map(namedIn));
  const stored = new Set(named.flat());
  const nested = new Map([...texts].flatMap(([file, text]) => nestedIn(file, text)));
  for (const message of stored) for (const inner of nested.get(message) ?? []) stored.add(inner);
  return new Map([...texts].flatMap(([file, text]) => divide(file, text, stored)));
}

const idOf = (file, name) => `${basename(file, ".ts")}.${name}`;

/** The messages whose codec a module uses for anything but `make`. */
async function namedIn(file) {
  const source = readFileSync(file, "utf8");
  if (!source.includes("/gen/")) return [];
  const { code } = await transform(source, { loader: "ts" });
  const body = code.replaceAll(IMPORT, "");
  return [...code.matchAll(IMPORT)].flatMap(([, names, namespace, path]) => {
    if (!path.includes("/gen/")) return [];
    if (namespace !== undefined) throw new Error(`${file} must import messages by their names`);
    return [...names.matchAll(/(\w+)(?: as (\w+))?/g)]
      .filter(([, name, local = name]) => new RegExp(`\\b${local}\\b(?!\\.make\\b)`).test(body))
      .map(([, name]) => idOf(path, name));
  });
}

/** For each message, those that its codec reads. */
function nestedIn(file, text) {
  return [...text.matchAll(WIRE_FUNCTION)]
    .filter(([code]) => code.startsWith("export function read"))
    .map(([code, name]) => [
      idOf(file, name),
      [...code.matchAll(/(?:(\w+)\.)?read([A-Z]\w*)\(/g)].map(([, module = file, inner]) =>
        idOf(module, inner),
      ),
    ]);
}

function divide(file, text, stored) {
  const imported = [];
  const moved = [];
  const made = text
    .replaceAll(CODEC, (code, name, fullName) => {
      imported.push(name);
      if (stored.has(idOf(file, name))) {
        imported.push(`read${name}`, `write${name}`);
        return code;
      }
      moved.push(`addCodec(${name}, read${name}, write${name});`);
      return `export const ${name} = { name: ${fullName}, make: make${name} };`;
    })
    .replaceAll(WIRE_FUNCTION, (code, name) => {
      if (stored.has(idOf(file, name))) return code;
      moved.push(code);
      return "";
    });
  const own = `"./${basename(file)}"`;
  const wire = [
    ...[...text.matchAll(IMPORT)].map(([line]) => line.replace(/("\.\/\w+)\.ts"/, '$1.wire.ts"')),
    `import { ${imported} } from ${own};`,
    `export * from ${own};`,
    "const addCodec = (message, read, write) =>",
    "  Object.assign(message, messageCodec(message.name, message.make, read, write));",
    ...moved,
  ];
  return [
    [file, made],
    [wireFileOf(file), wire.join("\n")],
  ];
}
