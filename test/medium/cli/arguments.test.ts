/** Paths that look like URLs, and the variables `RUTILE_*`. */
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { connectionOf } from "../../../cli/common/connection.ts";
import { commandLine } from "../../../cli/common/command-line.ts";
import { open } from "../../../embedded/index.ts";
import { pathWarning } from "../../../runtime/path-mistakes.ts";
import { afterRun, suite } from "../../harness.ts";

const test = suite("arguments and variables");
const CLI = fileURLToPath(new URL("../../../cli/main.js", import.meta.url));
const cwd = mkdtempSync(join(tmpdir(), "rutile-arguments-"));
afterRun(() => rmSync(cwd, { recursive: true }));

function run(line: string, variables: Record<string, string> = {}): string {
  const options = { cwd, env: { ...process.env, ...variables }, encoding: "utf8" } as const;
  const { status, stderr } = spawnSync(process.execPath, [CLI, ...line.split(" ")], options);
  return `${status} ${stderr}`;
}

test("URLs and addresses get a warning, and other paths with a colon get none", () => {
  const urls = [
    "file:///srv/data",
    "file:./data",
    "FILE:data",
    "sqlite::memory:",
    "sqlite:../a",
    "tikv://u:secret@pd",
  ];
  const addresses = ["127.0.0.1:2379", "localhost:2379/", ":2379", "[::1]:2379", "a:2379,b:2379"];
  for (const path of [...urls, ...addresses])
    assert.match(pathWarning("it", path) ?? "", /^it looks like (?!.*secret)/, path);
  const paths = [
    "data",
    "./file:data",
    "/a/b:2379",
    "C:\\data",
    "c:/data",
    ":memory:",
    "tenant:a",
    "backup-2027-01-03T11:42",
    "2027-01-03T11:42:07.000Z",
    "-",
  ];
  for (const path of paths) assert.is(pathWarning("it", path), undefined, path);
});

test("each path of a command line or a configuration file gets that warning", async () => {
  const warned: string[] = [];
  const writeError = (text: string): void => void warned.push(text.split(" looks")[0]!);
  const program = commandLine("rutile", { write: writeError, writeError });
  program
    .command("restore <directory>")
    .option("--data-dir <directories...>")
    .option("--pd <list>")
    .action(() => undefined);
  for (const location of ["s3://bucket/a", "file:a"])
    await program.parseAsync(["restore", location, "--pd", "a:2379"], { from: "user" });
  await program.parseAsync(["restore", "a", "--data-dir", "a", "s3://b"], { from: "user" });
  assert.equal(warned, ["warning: the directory", "warning: --data-dir"]);
  writeFileSync(join(cwd, "pd.toml"), 'data-dir = "file:///srv/pd"');
  assert.match(
    run("pd-server --config pd.toml --config-check"),
    /^0 warning: data-dir looks like a URL/,
  );
});

test("an empty variable counts as unset", async () => {
  await (await open(join(cwd, "data"))).close();
  const empty = Object.fromEntries(
    ["PD", "ENCODING", "CACERT", "CERT", "KEY"].map((name) => [`RUTILE_${name}`, ""]),
  );
  assert.match(run("ctl put k v --data-dir data", empty), /^0 /);
});

test("an error names the variable that has given the wrong value", () => {
  for (const [flag, value, expected] of [
    ["pd", "no port", /^RUTILE_PD needs host:port/],
    ["cacert", "absent.pem", /^RUTILE_CACERT absent.pem: /],
    ["key", "absent.pem", /but only RUTILE_KEY is set$/],
  ] as const) {
    const name = `RUTILE_${flag.toUpperCase()}`;
    const connect = (): unknown => connectionOf({ pd: "a:1", timeout: 1000, [flag]: value });
    assert.throws(connect, /^--(?!.*RUTILE_)/);
    process.env[name] = value;
    try {
      assert.throws(connect, expected);
    } finally {
      delete process.env[name];
    }
  }
});

test.run();
