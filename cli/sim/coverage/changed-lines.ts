/** The lines that differ between a commit and the working tree, for the option `--since`. */
import { spawnSync } from "node:child_process";

/** `file` is relative to the root, with slashes. Lines count from 1, and `last` is included. */
export type HasChanged = (file: string, first: number, last?: number) => boolean;

export type Changes =
  | { readonly ok: true; readonly hasChanged: HasChanged }
  | { readonly ok: false; readonly problem: string };

/** The flags override the settings with which a user can change Git's output. */
const DIFF = "diff -U0 --inter-hunk-context=0 -M --no-color --no-ext-diff --no-prefix --relative";

/** A new file counts as a whole, also before it is added. A moved one counts only its edits. */
export function changesSince(root: string, commit: string): Changes {
  const git = (...args: string[]): string | undefined => {
    const options = { cwd: root, encoding: "utf8", maxBuffer: 1 << 30 } as const;
    const { status, stdout } = spawnSync("git", ["-c", "core.quotePath=false", ...args], options);
    return status === 0 ? stdout : undefined;
  };
  if (!git("ls-files", "engine"))
    return { ok: false, problem: "--since needs Git, and a clone of Rutile's repository" };
  const hash = git("rev-parse", "--verify", "--end-of-options", `${commit}^{commit}`)?.trim();
  if (hash === undefined) return { ok: false, problem: `--since: there is no commit ${commit}` };
  // Lines that only a branch's later commits have changed are not new here.
  const base = git("merge-base", hash, "HEAD")?.trim() ?? hash;
  const diff = git(...DIFF.split(" "), base, "--", "*.ts");
  const untracked = git("ls-files", "--others", "--exclude-standard");
  if (diff === undefined || untracked === undefined)
    return { ok: false, problem: `--since: Git cannot compare the files with ${commit}` };
  const hunks = new Map<string, (readonly [first: number, last: number])[]>();
  for (const file of untracked.split("\n")) hunks.set(file, [[1, Infinity]]);
  for (const section of diff.split(/^diff --git /m)) {
    const file = /^\+\+\+ ([^\t\n]+)/m.exec(section)?.[1] ?? "";
    const added = [...section.matchAll(/^@@ \S+ \+(\d+)(?:,(\d+))? @@/gm)]
      .map(([, first, count = 1]) => [Number(first), Number(first) + Number(count) - 1] as const)
      .filter(([first, last]) => first <= last);
    hunks.set(file, added);
  }
  return {
    ok: true,
    hasChanged: (file, first, last = first) =>
      hunks.get(file)?.some(([from, to]) => from <= last && first <= to) === true,
  };
}
