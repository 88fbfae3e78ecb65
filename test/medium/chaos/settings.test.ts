/** What `rutile chaos` gives its nodes and the user's commands, and what it keeps of them. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { readSettings, storeConfig } from "../../../chaos/cluster/settings.ts";
import { variablesOf } from "../../../chaos/processes/environment.ts";
import { OutputFile } from "../../../chaos/processes/output.ts";
import { parseConfig } from "../../../server/config/file.ts";
import { TIKV_SCHEMA } from "../../../server/config/tikv-schema.ts";
import { TIKV_UPSTREAM } from "../../../server/config/upstream.ts";
import { afterRun, suite } from "../../harness.ts";

const test = suite("chaos/settings");

function newFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), "rutile-test-settings-"));
  afterRun(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

/** The values that a store reads, given the user's file. */
function storeValues(text: string | Buffer, keyspace?: string[]) {
  const config = join(newFolder(), "tikv.toml");
  writeFileSync(config, text);
  const merged = storeConfig(readSettings({ config, keyspace }), 1);
  const loaded = parseConfig(merged, "merged", TIKV_SCHEMA, TIKV_UPSTREAM);
  assert.ok(loaded.ok, merged);
  return loaded.values;
}

test("the user's keys override the command's, and the others stay", () => {
  const own = storeValues('memory-usage-limit = "200MiB"\n[storage]\nreserve-space = "3MiB"');
  assert.equal([own["memory-usage-limit"], own["storage.reserve-space"]], [200 << 20, 3 << 20]);
  const utf16 = Buffer.from("\ufeff[storage]\r\nenable-ttl = true\r\n", "utf16le");
  const values = storeValues(utf16, ["shop"]);
  const keys = ["storage.enable-ttl", "storage.api-version", "storage.reserve-space"] as const;
  assert.equal(
    keys.map((key) => values[key]),
    [true, 2, 1 << 20],
  );
});

test("a configuration that cannot work is refused with the user's file and its cause", () => {
  assert.throws(() => storeValues("\n[storage]\nenable-tll = true"), /tikv\.toml:3: .*enable-ttl/);
  assert.throws(() => storeValues('security.ca-path = "ca.pem"'), /no TLS, so remove security/);
  assert.throws(() => storeValues("storage.api-version = 1", ["shop"]), /--keyspace needs/);
  assert.throws(() => readSettings({ keyspace: ["a b"] }), /--keyspace has "a b"/);
});

test("Go's test cache is off, and the user's flags and variables are kept", () => {
  const { GOFLAGS } = process.env;
  process.env["GOFLAGS"] = "-tags=tikv";
  try {
    assert.is(variablesOf([])["GOFLAGS"], "-count=1 -tags=tikv");
    assert.equal(variablesOf(["A=1", "A=b=c", "PD_ADDRS=http://{pd}", "GOFLAGS=-count=3"]), {
      A: "b=c",
      RUTILE_PD: "{pd}",
      PD_ADDRS: "http://{pd}",
      GOFLAGS: "-count=1 -count=3",
    });
  } finally {
    if (GOFLAGS === undefined) delete process.env["GOFLAGS"];
    else process.env["GOFLAGS"] = GOFLAGS;
  }
});

test("the flags of `go env -w` are kept although `go` is not on the PATH", () => {
  const file = join(newFolder(), "env");
  writeFileSync(file, "GOPROXY=off\nGOFLAGS=-tags=a -race\n");
  const { env } = process;
  process.env = { PATH: newFolder(), GOENV: file };
  try {
    assert.is(variablesOf([])["GOFLAGS"], "-count=1 -tags=a -race");
    process.env["GOENV"] = `${file}-missing`;
    assert.is(variablesOf([])["GOFLAGS"], "-count=1");
  } finally {
    process.env = env;
  }
});

test("an output over 64 MiB keeps its start and its end, and says that a part is missing", () => {
  const output = new OutputFile(newFolder());
  for (const part of ["start", Buffer.alloc(64 << 20, "."), "end"]) {
    output.append(Buffer.from(part));
    output.limit();
  }
  const content = output.content();
  output.close();
  assert.ok(content.length < 17 << 20);
  assert.equal([content.subarray(0, 5), content.subarray(-3)].map(String), ["start", "end"]);
  assert.ok(content.includes("has left out a part"));
});

test.run();
