/** Makes `docs/reference/api.md` from the types of the package's exports. */
import * as assert from "uvu/assert";
import { suite } from "../harness.ts";
import { type Declaration, declarationOf, exportedNames } from "./declarations.ts";
import { UPDATING, read, write } from "./pages.ts";

const test = suite("API reference");

const PAGE = "docs/reference/api.md";
const HEAD = `# API reference

Every export of the package. \`npm run docs\` makes this page from the types and their comments.
Optional fields of options generally accept \`undefined\` too, which the page leaves out.`;
/** A class member that names one of these is for the library's own use. */
const INTERNAL =
  /\b(Cluster|Backoff|Transport|TupleFormat|Layout|IndexLayout|Failed)\b|#private| static /;
const MEMBER =
  /^(?: {4}\/\*\*(?:(?!\*\/)[^])*\*\/\n)?( {4}[^\s/](?:.*\{\n(?: {5}.*\n)* {4}\})*.*;)\n/gm;

const { exports } = JSON.parse(read("package.json")) as {
  readonly exports: Readonly<Record<string, { readonly types?: string }>>;
};
const MODULES = Object.entries(exports).flatMap(([path, { types }]) =>
  types === undefined || path === "." ? [] : [{ module: `rutile${path.slice(1)}`, file: types }],
);

function publicCode({ code }: Declaration): string {
  const kept = code.startsWith("class ")
    ? code.replaceAll(MEMBER, (whole, member: string) => (INTERNAL.test(member) ? "" : whole))
    : code;
  return kept
    .replaceAll(/^( +)readonly | +$/gm, "$1")
    .replaceAll(/^( +\w+\?: [^(].*) \| undefined;$/gm, "$1;")
    .replaceAll(/^( +\w+\?: )\((\(.*)\) \| undefined;$/gm, "$1$2;");
}

/** The types that the declaration names. */
function referencesOf(declaration: Declaration): readonly Declaration[] {
  const code = publicCode(declaration).replaceAll(/\/\*\*[^]*?\*\/|"[^"]*"/g, "");
  const names = new Set(code.match(/\b[A-Z]\w+/g));
  return [...names].flatMap((name) => declarationOf(declaration.file, name) ?? []);
}

const kindOf = ({ code }: Declaration): string => code.split(" ")[0] ?? "";

function entryOf(declaration: Declaration): string {
  assert.match(declaration.code, /[;}]$/, `${declaration.name} is read whole`);
  const code = publicCode(declaration).replaceAll(/^(?: {4})+/gm, (s) => s.slice(s.length / 2));
  const comment = declaration.comment.replaceAll(/\bdocs\/([\w/-]+\.md)/g, "[$1](../$1)");
  return [`### ${kindOf(declaration)} ${declaration.name}`, comment, `\`\`\`ts\n${code}\n\`\`\``]
    .filter((part) => part !== "")
    .join("\n\n");
}

const linksTo = (all: readonly Declaration[]): string =>
  all.map((one) => `[${one.name}](#${kindOf(one)}-${one.name.toLowerCase()})`).join(", ");

/** Classes and values come before types. */
const rankOf = (one: Declaration): number =>
  ["function", "const", "class", "interface", "type"].indexOf(kindOf(one));

function reference(): string {
  const entries = new Map<string, Declaration>();
  const add = (all: readonly Declaration[]): readonly string[] =>
    all.flatMap((one) => {
      if (entries.has(one.name)) return [];
      entries.set(one.name, one);
      return [entryOf(one)];
    });
  const sections = MODULES.flatMap(({ module, file }) => {
    const all = exportedNames(file)
      .map((name) => {
        const declaration = declarationOf(file, name);
        if (declaration === undefined) throw new Error(`${module}: no declaration of ${name}`);
        return declaration;
      })
      .sort((a, b) => rankOf(a) - rankOf(b) || (a.name < b.name ? -1 : 1));
    return [`## ${module}`, linksTo(all), ...add(all)];
  });
  // A schedule is only passed back, so its parts are left out.
  const named = [...entries.values()].filter(({ name }) => name !== "Schedule");
  const others = add(named.flatMap(referencesOf));
  const parts = [HEAD, ...sections, "## Types that are not exported", ...others];
  return `${parts.join("\n\n")}\n`;
}

test("the page is what the types give; npm run docs writes it", () => {
  const made = reference();
  if (UPDATING) write(PAGE, made);
  assert.fixture(read(PAGE), made);
});

test("the page has every value that a module exports", async () => {
  const page = read(PAGE);
  for (const { module } of MODULES) {
    const values = Object.keys((await import(module)) as object);
    assert.ok(values.length > 0, module);
    for (const name of values)
      assert.ok(new RegExp(`^### \\w+ ${name}$`, "m").test(page), `${module}: ${name}`);
  }
});

test.run();
