/** The decisions of `deploy/systemd/update.sh`. Shell scripts stand in for all that it calls. */
import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { read, ROOT } from "../../rig/docs/pages.ts";
import { suite } from "../../harness.ts";
import { needsLinux } from "../../rig/systems/needs.ts";

const test = suite("deploy/systemd");

const MEMBER = "member pd1 at node1:2379 since 2999-01-01T00:00:00.000Z";
const STORE = "store 1 at node1:20160 since 2999-01-01T00:00:00.000Z";

const PROGRAMS = {
  systemctl: `case "$*" in
    cat*) cat "$UNITS/$2.service"; printf '%s\\n' "$DROP_IN" ;;
    *=Environment\\ *) echo "$UNIT_ENVIRONMENT" ;;
    *UnitFileState*) if [ "$4" = "$DISABLED" ]; then echo disabled; else echo enabled; fi ;;
    *MainPID*)
      if grep -q ^start "$LOG"; then echo "\${NEW_PID:-8}"; else echo "\${OLD_PID:-7}"; fi ;;
    start* | stop*) echo "$1" >>"$LOG" ;;
  esac`,
  npm: `case "$*" in pack*) touch "$4/new.tgz" ;; *prefer-offline*) echo install >>"$LOG" ;; esac`,
  sync: `echo sync >>"$LOG"`,
  cat: `case $1 in /etc/rutile/*) echo "$CONFIG" ;; *) exec /bin/cat "$@" ;; esac`,
  node: `shift; echo "$*" >>"$LOG"; case "$*" in
    *--config-check) [ -z "$IS_OPEN" ] || [ "$RUTILE_INSECURE" = 1 ] || exit 2 ;;
  esac; case "$*" in
    $FAILS) echo "$ANSWER"; exit "\${STATUS:-1}" ;;
    "ctl serving node1 "*) echo "serves; ${MEMBER}; ${STORE}" ;;
    "ctl serving "*) echo "serves; ${MEMBER}" ;;
  esac`,
};

interface Update {
  readonly status: number | null;
  readonly stderr: string;
  /** One line for each action. */
  readonly log: string;
}

function update(variables: Record<string, string>, args = ["node1", "new.tgz"]): Update {
  needsLinux("Bash 4 and GNU's tools");
  const directory = mkdtempSync(join(tmpdir(), "rutile-update-"));
  try {
    for (const [name, body] of Object.entries(PROGRAMS))
      writeFileSync(join(directory, name), `#!/bin/sh\n${body}`, { mode: 0o755 });
    const env = {
      PATH: `${directory}:/usr/bin:/bin`,
      LOG: join(directory, "log"),
      UNITS: join(ROOT, "deploy/systemd"),
      RUTILE_READY_SECONDS: "0",
      ...variables,
    };
    writeFileSync(env.LOG, "");
    const { status, stderr } = spawnSync("sh", [join(env.UNITS, "update.sh"), ...args], { env });
    return { status, stderr: String(stderr), log: readFileSync(env.LOG, "utf8") };
  } finally {
    rmSync(directory, { recursive: true });
  }
}

test("an update checks before the stop, syncs before the start, and waits for the nodes", () => {
  const { status, log } = update({});
  assert.is(status, 0);
  assert.match(log, /pd-server .* --config-check\ntikv-server .* --config-check\nctl may-stop/);
  assert.match(log, /\nstop\ninstall\nsync\nstart\nctl serving node1 .*\n$/);
});

test("two packages, a refused configuration or a no of may-stop change nothing", () => {
  for (const { status, log } of [
    update({}, ["node1", "old.tgz", "new.tgz"]),
    update({ FAILS: "tikv-server*" }),
    update({ FAILS: "*may-stop*" }),
  ]) {
    assert.is.not(status, 0);
    assert.not.match(log, /^(stop|install)$/m);
  }
});

test("it refuses to mix nodes with and without TLS, and takes RUTILE_INSECURE from the unit", () => {
  const tls = { CONFIG: read("deploy/systemd/store.toml") };
  const ctl = { RUTILE_CACERT: "ca.pem" };
  assert.is(update({ ...tls, ...ctl }).status, 0);
  assert.is(update({ IS_OPEN: "1", UNIT_ENVIRONMENT: "A=b RUTILE_INSECURE=1" }).status, 0);
  for (const [variables, message] of [
    [tls, "has TLS, but"],
    [ctl, "has no TLS, but"],
    [{ IS_OPEN: "1", RUTILE_INSECURE: "1" }, "insecure.conf"],
  ] as const) {
    const { status, stderr, log } = update(variables);
    assert.is(status, 1);
    assert.match(stderr, message);
    assert.not.match(log, /^(stop|install)$/m);
  }
});

test("it fails if a service ends, or does not serve in time", () => {
  assert.is(update({ NEW_PID: "0" }).status, 1);
  const { status, stderr } = update({ FAILS: "ctl serving*", ANSWER: "runs release 0.1.0" });
  assert.is(status, 1);
  assert.match(stderr, "runs release 0.1.0");
});

test("it checks the command of a drop-in file, and warns of one that it cannot read", () => {
  const DROP_IN = "ExecStart=\nExecStart=/opt/rutile pd-server \\\n  --name=other";
  assert.match(update({ DROP_IN }).log, "pd-server --name=other --config-check");
  const { status, stderr } = update({ DROP_IN: `${DROP_IN} $OPTIONS` });
  assert.is(status, 0);
  assert.match(stderr, "rutile-pd is not checked");
});

test("a machine that is down needs no consent, and all its nodes must serve afterwards", () => {
  const { status, log } = update({ OLD_PID: "0", RUTILE_READY_SECONDS: "600" }, ["pd1", "new.tgz"]);
  assert.is(status, 0);
  assert.not.match(log, "may-stop");
  assert.match(log, "ctl serving node1 --wait");
});

test("a member and stores that advertise different hosts are found by their local addresses", () => {
  const { status, log } = update({
    FAILS: "ctl serving node1 --wait*",
    STATUS: "0",
    ANSWER: `; ${STORE}`,
    RUTILE_READY_SECONDS: "60",
  });
  assert.is(status, 0);
  assert.match(log, /ctl serving node1 --local .*\n$/);
});

test("it fails if the nodes that serve are another machine's, or lack a service", () => {
  for (const [nodes, message] of [
    [`${MEMBER}; ${STORE}`.replaceAll("2999", "2000"), "name this machine"],
    [MEMBER, "has no store"],
    [STORE, "has no member"],
  ] as const) {
    const { status, stderr } = update({ FAILS: "ctl serving*", STATUS: "0", ANSWER: `; ${nodes}` });
    assert.is(status, 1);
    assert.match(stderr, message);
  }
});

test("a disabled unit is left out, unless it runs", () => {
  const unused = { DISABLED: "rutile-pd", FAILS: "pd-server*" };
  assert.is(update({ ...unused, OLD_PID: "0" }).status, 0);
  assert.is(update(unused).status, 1);
});

test("after a rollback to a release without ctl serving, it waits for a healthy cluster", () => {
  const old = { FAILS: "ctl serving*", STATUS: "2", ANSWER: "error: unknown command 'serving'" };
  const { status, log } = update(old);
  assert.is(status, 0);
  assert.match(log, /ctl health\n$/);
});

test("the units have their own names in the journal, and depend on no mount", () => {
  for (const name of ["rutile-pd", "rutile-store"]) {
    const unit = read(`deploy/systemd/${name}.service`);
    assert.match(unit, `\nSyslogIdentifier=${name}\n`);
    assert.not.match(unit, /^(\w+Paths|RequiresMountsFor)=/m);
  }
});

test.run();
