/** Every link of the documentation has a target, and every page can be reached. */
import { existsSync } from "node:fs";
import { join, posix } from "node:path";
import * as assert from "uvu/assert";
import { suite } from "../../harness.ts";
import { ROOT, allPages, filesIn, read } from "../../rig/docs/pages.ts";
import { FOLDERS } from "../../rig/project/tidy/rules.ts";

const test = suite("links of the documentation");

const INDEX = "docs/README.md";

interface Link {
  readonly path: string;
  readonly anchor: string | undefined;
}

function proseOf(page: string): string {
  return read(page).replaceAll(/^ *```[\s\S]*?^ *```$/gm, "");
}

function linksOf(page: string): readonly Link[] {
  const text = proseOf(page).replaceAll(/`[^`\n]*`/g, "");
  return [...text.matchAll(/\]\(([^)\s]+)\)|src(?:set)?="([^"]+)"/g)]
    .map((match) => match[1] ?? match[2] ?? "")
    .filter((target) => !target.includes(":"))
    .map((target) => {
      const [file = "", anchor] = target.split("#");
      return { path: file === "" ? page : posix.join(posix.dirname(page), file), anchor };
    });
}

/** As GitHub makes them, without the suffixes of repeated headings. */
function anchorsOf(page: string): readonly string[] {
  return [...proseOf(page).matchAll(/^#+ (.+)$/gm)].map(([, title = ""]) =>
    title
      .toLowerCase()
      .replaceAll(/[^\w -]/g, "")
      .replaceAll(" ", "-"),
  );
}

test("every link names a file that exists, and one of its headings", () => {
  const broken = allPages().flatMap((page) =>
    linksOf(page)
      .filter(
        ({ path, anchor }) =>
          !existsSync(join(ROOT, path)) ||
          (anchor !== undefined && !anchorsOf(path).includes(anchor)),
      )
      .map(({ path, anchor }) => `${page}: ${path}#${anchor ?? ""}`),
  );
  assert.equal(broken, []);
});

test("the index lists every page of the manual", () => {
  const listed = new Set([INDEX, ...linksOf(INDEX).map(({ path }) => path)]);
  const manual = filesIn("docs", ".md").filter((page) => !page.startsWith("docs/design/"));
  assert.equal(
    manual.filter((page) => !listed.has(page)),
    [],
  );
});

test("the manual links only to files of the package", () => {
  const { files } = JSON.parse(read("package.json")) as { files: string[] };
  // A later entry overrides an earlier one. npm always packs the README.
  const isPacked = (path: string): boolean =>
    ["README.md", ...files]
      .findLast((entry) => `${path}/`.startsWith(`${entry.replace("!", "")}/`))
      ?.startsWith("!") === false;
  const manual = [...filesIn("docs", ".md").filter(isPacked), "SECURITY.md"];
  const broken = manual.flatMap((page) =>
    linksOf(page)
      .filter(({ path }) => !isPacked(path))
      .map(({ path }) => `${page}: ${path}`),
  );
  assert.equal(broken, []);
});

test("the pages that the sources name exist", () => {
  const folders = FOLDERS.filter((folder) => !["test", "bench"].includes(folder));
  const missing = folders
    .flatMap((folder) => filesIn(folder, ".ts"))
    .flatMap((file) =>
      [...read(file).matchAll(/docs\/[\w/-]+\.md/g)]
        .filter(([page]) => !existsSync(join(ROOT, page)))
        .map(([page]) => `${file}: ${page}`),
    );
  assert.equal(missing, []);
});

test.run();
