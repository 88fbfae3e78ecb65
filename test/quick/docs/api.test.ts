/** Makes the API reference from the types of the package's exports: a page for each entry point. */
import * as assert from "uvu/assert";
import { suite } from "../../harness.ts";
import { type Declaration, declarationOf, exportedNames } from "../../rig/docs/declarations.ts";
import { UPDATING, read, write } from "../../rig/docs/pages.ts";

const test = suite("API reference");

const FOLDER = "docs/reference";
const HEAD = `\`npm run docs\` makes this page from the types and their comments.
Optional fields of options generally accept \`undefined\` too, which the page leaves out.`;
/** A class member that names one of these is for the library's own use. */
const INTERNAL =
  /\b(Cluster|Backoff|Transport|TupleFormat|Layout|IndexLayout|Failed|Declaration)\b|#private| static /;
/** These types only guide the compiler. */
const HELPERS = new Set(["Brand", "Elements"]);
/** The reference of scenario files describes these types, in these sections. */
const SCENARIO_TYPES: Readonly<Record<string, string>> = {
  ScenarioDefinition: "fields",
  ClusterDefinition: "deployments",
  CustomWorkload: "workloads",
  Duration: "fields",
  DurationRange: "faults",
  FaultDefinition: "faults",
  FaultTarget: "faults",
  StepDefinition: "steps",
};
const MEMBER =
  /^(?: {4}\/\*\*(?:(?!\*\/)[^])*\*\/\n)?( {4}[^\s/](?:.*\{\n(?: {5}.*\n)* {4}\})*.*;)\n/gm;

const { exports } = JSON.parse(read("package.json")) as {
  readonly exports: Readonly<Record<string, { readonly types?: string }>>;
};
const MODULES = Object.entries(exports).flatMap(([path, { types }]) =>
  types === undefined || path === "."
    ? []
    : {
        module: `rutile${path.slice(1)}`,
        file: types,
        page: `api${path.slice(1).replaceAll("/", "-")}.md`,
      },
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
  return [...names.difference(HELPERS)].flatMap(
    (name) => declarationOf(declaration.file, name) ?? [],
  );
}

const kindOf = ({ code }: Declaration): string => code.split(" ")[0] ?? "";

/** Writes each doc comment as `//` lines, which are fewer than the lines of a block. */
const withLineComments = (code: string): string =>
  code.replaceAll(/^( *)\/\*\*\s([^]*?)\s+\*\/$/gm, (_, indent: string, text: string) =>
    text
      .split("\n")
      .map((line) => `${indent}// ${line.replace(/^ +\* ?/, "")}`.trimEnd())
      .join("\n"),
  );

function entryOf(declaration: Declaration): string {
  assert.match(declaration.code, /[;}]$/, `${declaration.name} is read whole`);
  const code = withLineComments(publicCode(declaration)).replaceAll(/^(?: {4})+/gm, (s) =>
    s.slice(s.length / 2),
  );
  const comment = declaration.comment.replaceAll(/\bdocs\/([\w/-]+\.md)/g, "[$1](../$1)");
  return [`### ${kindOf(declaration)} ${declaration.name}`, comment, `\`\`\`ts\n${code}\n\`\`\``]
    .filter((part) => part !== "")
    .join("\n\n");
}

/** Classes and values come before types. */
const rankOf = (one: Declaration): number =>
  ["function", "const", "class", "interface", "type"].indexOf(kindOf(one));

function exportsOf(module: string, file: string): readonly Declaration[] {
  return exportedNames(file)
    .map((name) => {
      const declaration = declarationOf(file, name);
      if (declaration === undefined) throw new Error(`${module}: no declaration of ${name}`);
      return declaration;
    })
    .sort((a, b) => rankOf(a) - rankOf(b) || (a.name < b.name ? -1 : 1));
}

/**
 * The text of each page, by its file name. A name has one entry, on the first page that needs it.
 */
function reference(): ReadonlyMap<string, string> {
  const homes = new Map<string, string>();
  const claim = (page: string, all: readonly Declaration[]): readonly Declaration[] =>
    all.filter(({ name }) => !homes.has(name) && homes.set(name, page));
  // All exports claim their pages first, so that none is listed as a type that is not exported.
  const modules = MODULES.map(({ module, file, page }) => {
    const all = exportsOf(module, file);
    return {
      module,
      page,
      all,
      own: claim(page, all).filter(({ name }) => !(name in SCENARIO_TYPES)),
    };
  });
  return new Map(
    modules.map(({ module, page, all, own }) => {
      const links = all.map((one) => {
        const section = SCENARIO_TYPES[one.name];
        if (section !== undefined) return `[${one.name}](scenarios.md#${section})`;
        const home = homes.get(one.name) === page ? "" : homes.get(one.name);
        return `[${one.name}](${home}#${kindOf(one)}-${one.name.toLowerCase()})`;
      });
      // A schedule is only passed back, so its parts are left out.
      const named = own.filter(({ name }) => name !== "Schedule");
      const others = claim(page, named.flatMap(referencesOf)).map(entryOf);
      const parts = [`# API of \`${module}\``, HEAD, "## Exports", links.join(", ")];
      parts.push(...own.map(entryOf));
      if (others.length > 0) parts.push("## Types that are not exported", ...others);
      return [page, `${parts.join("\n\n")}\n`];
    }),
  );
}

test("the pages are what the types give; npm run docs writes them", () => {
  for (const [page, made] of reference()) {
    if (UPDATING) write(`${FOLDER}/${page}`, made);
    assert.fixture(read(`${FOLDER}/${page}`), made, page);
  }
});

test("a module's page links to every value that the module exports", async () => {
  for (const { module, page } of MODULES) {
    const text = read(`${FOLDER}/${page}`);
    const values = Object.keys((await import(module)) as object);
    assert.ok(values.length > 0, module);
    for (const name of values) assert.ok(text.includes(`[${name}](`), `${module}: ${name}`);
  }
});

test.run();
