/** Settings that ask for a protection get it, or are refused. Key files name their faults. */
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { reportCheck } from "../../../cli/common/flags.ts";
import { pdSettings } from "../../../server/config/pd.ts";
import type { PdFile } from "../../../server/config/pd.ts";
import { tikvSettings } from "../../../server/config/tikv.ts";
import type { TikvFile } from "../../../server/config/tikv.ts";
import { readKeyFile } from "../../../runtime/encryption/key-file.ts";
import { afterRun, suite } from "../../harness.ts";

const test = suite("server/config: protection");
const CLI = fileURLToPath(new URL("../../../cli/main.js", import.meta.url));
const DIGITS = "c7".repeat(32);
const directory = mkdtempSync(join(tmpdir(), "rutile-protection-"));
afterRun(() => rmSync(directory, { recursive: true }));

function fileOf(name: string, content: string | Buffer): string {
  writeFileSync(join(directory, name), content);
  return join(directory, name);
}

const MASTER_KEY = {
  "security.encryption.master-key.type": "file",
  "security.encryption.master-key.path": fileOf("master.key", `${DIGITS}\n`),
};
const ENCRYPTED = { ...MASTER_KEY, "security.encryption.data-encryption-method": "aes256-ctr" };

/** They must be the same for a store and a placement member. */
function warningsOf(file: TikvFile & PdFile): string {
  const store = tikvSettings({}, file, 1);
  const member = pdSettings({}, file, { seed: 1, clusterIdSeed: 1n });
  if (!store.ok) {
    assert.equal(member, store);
    return `refused: ${store.detail}`;
  }
  assert.ok(member.ok);
  assert.equal(member.value.warnings, store.settings.warnings);
  return store.settings.warnings.join("\n");
}

test("a setting that protects nothing is refused, unless the file turns the protection off", () => {
  assert.is(warningsOf({}), "");
  assert.is(warningsOf(ENCRYPTED), "");
  assert.is(warningsOf({ "security.permissions.mode": "off" }), "");
  assert.is(warningsOf({ "security.cert-allowed-san": [] }), "");
  const cases: readonly (readonly [TikvFile & PdFile, RegExp])[] = [
    [MASTER_KEY, /^refused: .*not be encrypted: set/],
    [{ ...ENCRYPTED, "security.encryption.data-encryption-method": "plaintext" }, /^new files/],
    [{ "security.encryption.master-key.path": "a.key" }, /^refused: .*not be encrypted/],
    [{ "security.encryption.master-key.type": "kms" }, /^refused: .*not be encrypted/],
    [{ "security.permissions.admin-cn": ["root"] }, /^refused: permissions are off.*admin-cn/],
    [{ "security.permissions.audit-log": "a.log" }, /^refused: permissions are off.*audit-log/],
    [
      { "security.permissions.mode": "off", "security.permissions.admin-cn": ["root"] },
      /^permissions are off.*admin-cn/,
    ],
    [{ "security.cert-allowed-san": ["a.example"] }, /^refused: .*requires TLS/],
    [{ "security.cert-allowed-san": [""] }, /^refused: /],
  ];
  for (const [file, expected] of cases) assert.match(warningsOf(file), expected);
});

test("a previous master key whose file is gone is only a warning", () => {
  const warnings = warningsOf({
    ...ENCRYPTED,
    "security.encryption.previous-master-key.type": "file",
    "security.encryption.previous-master-key.path": join(directory, "deleted.key"),
  });
  assert.match(warnings, /previous-master-key: cannot read the key file .*deleted\.key/);
});

test("the start prints the warnings, at any log level", () => {
  const config = fileOf("pd.toml", 'security.permissions = { mode = "off", admin-cn = ["root"] }');
  // The start ends at once, because the data directory is a file.
  const flags = ["--config", config, "--data-dir", config, "-L", "error"];
  const { stderr } = spawnSync(process.execPath, [CLI, "pd-server", ...flags]);
  assert.match(String(stderr), /^warning: permissions are off/);
});

test("the config check prints the warnings", () => {
  const lines: string[] = [];
  const output = { write: (text: string) => void lines.push(text) };
  reportCheck([], { warnings: ["a\nb"], tls: undefined }, { ...output, writeError: output.write });
  assert.equal(lines, ["warning: a\\x0ab\n", "config check successful\n"]);
});

test("white space around a key is ignored", () => {
  const utf16 = Buffer.from(`\ufeff${DIGITS}\r\n`, "utf16le");
  for (const content of [DIGITS, `${DIGITS} \n\n`, `\ufeff\t${DIGITS}\r\n`, utf16])
    assert.equal(readKeyFile(fileOf("key", content)), new Uint8Array(32).fill(0xc7));
});

test("a malformed key file is refused with its cause, and without its content or advice", () => {
  for (const [content, cause] of [
    ["", "it has 0"],
    [`${DIGITS}0\n`, "it has 65"],
    [`0x${DIGITS}`, "its character 2 is not one"],
    [`${DIGITS}\n${DIGITS}\n`, "its character 65 is not one"],
    [DIGITS.repeat(100), "it has 6400 bytes"],
  ] as const) {
    const path = fileOf("key", content);
    const expected = `the key file ${path} must hold 64 hexadecimal digits, but ${cause}`;
    assert.is(readKeyFile(path), expected);
  }
});

test.run();
