/** The settings of permissions, the audit log's bounds, and redaction. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { AuditLog, auditLogProblem } from "../../../server/access/audit.ts";
import { READERS } from "../../../server/config/kinds.ts";
import { logSettings } from "../../../server/config/log.ts";
import { tikvSettings, type TikvFile } from "../../../server/config/tikv.ts";
import { openLog, SILENT } from "../../../runtime/log.ts";
import { afterRun, suite } from "../../harness.ts";
import { makeCertificates } from "../../rig/runtime/certificates.ts";

const test = suite("runtime/permissions");

const directory = mkdtempSync(join(tmpdir(), "rutile-audit-"));
afterRun(() => rmSync(directory, { recursive: true }));

test("settings that would leave a cluster open or without an administrator are refused", async () => {
  const certificates = await makeCertificates();
  afterRun(() => certificates.remove());
  const good: TikvFile = {
    "security.ca-path": certificates.ca,
    "security.cert-path": certificates.cert,
    "security.key-path": certificates.key,
    "security.permissions.mode": "enforce",
    "security.permissions.admin-cn": ["root"],
  };
  const made = tikvSettings({}, good, 0);
  assert.equal(made.ok && made.settings.permissions?.nodes, ["127.0.0.1"]);
  for (const [file, text] of [
    [{ "security.permissions.mode": "enforce" }, "requires TLS"],
    [{ ...good, "security.permissions.mode": "on" }, '"off", "audit" or "enforce"'],
    [{ ...good, "security.permissions.admin-cn": [] }, "must name an administrator"],
    [{ ...good, "security.permissions.admin-cn": [""] }, "1 to 64"],
    [{ ...good, "security.permissions.admin-cn": ["127.0.0.1"] }, "names a node"],
    [{ ...good, "security.permissions.node-cn": ["other"] }, "this node's own name"],
    [{ ...good, "security.permissions.max-policy-age": 1000 }, "at least 5s"],
  ] as const) {
    const result = tikvSettings({}, file, 0);
    assert.match(result.ok ? "accepted" : result.detail, text);
  }
  assert.match(auditLogProblem(directory) ?? "", "cannot open the audit log");
});

test("a flood of refusals is counted, and hides no other user's", () => {
  const path = join(directory, "audit.log");
  const audit = new AuditLog(path, logSettings({ logLevel: "error" }, {}), SILENT);
  for (let i = 0; i < 1000; i++) audit.writeLimited("warn", "refused", { user: "a", call: "Get" });
  audit.writeLimited("warn", "refused", { user: "b\n[forged]", call: "Get" });
  audit.close();
  const lines = readFileSync(path, "utf8").trimEnd().split("\n");
  assert.is(lines.length, 22);
  assert.match(lines[20]!, String.raw`[user="b\n[forged]"]`);
  assert.match(lines[21]!, "[user=a] [call=Get] [count=980]");
});

test("redact-info-log hides or marks the fields that hold users' data", () => {
  const lineWith = (value: unknown): string => {
    const read = READERS.redaction(value);
    if (!read.ok) return read.expected;
    const path = join(directory, `${String(value)}.log`);
    const log = openLog("info", path, "text", undefined, read.value);
    log.log("info", "event", { region: 7, key: "a›b" });
    log.close();
    return readFileSync(path, "utf8").split("[event] ")[1]!.trimEnd();
  };
  assert.equal([false, true, "MARKER", "yes"].map(lineWith), [
    "[region=7] [key=a›b]",
    "[region=7] [key=?]",
    "[region=7] [key=‹a››b›]",
    'true, false, "digest" or "marker"',
  ]);
  const path = join(directory, "errors.log");
  const log = openLog("info", path, "text", undefined, "on");
  log.log("error", "event", { detail: "key 6b has no expiry", error: "cannot convert secret" });
  log.close();
  assert.match(readFileSync(path, "utf8"), "[event] [detail=?] [error=?]");
});

test.run();
