import { readdirSync, readFileSync } from "node:fs";
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { decodeSchedule, type ScheduleFile } from "../../../sim/runs/schedule-file.ts";
import { scheduleText } from "../../../sim/runs/schedule-text/write.ts";
import { suite } from "../../harness.ts";
import { type Said, said } from "../../rig/sim/command-line.ts";
import { normalized, scheduleIn } from "../../rig/sim/playing.ts";
import { asUtf8 } from "../../../runtime/text-file.ts";

const test = suite("sim/schedule text");

const root = new URL("../../../../", import.meta.url);
const manual = readFileSync(new URL("docs/simulate/debugging.md", root), "utf8");
/** Without its empty line. */
const EXAMPLE = /```text\n(rutile schedule.*?)```/s.exec(manual)![1]!.replace("\n\n", "\n");

const sim = (command: string, text: string): Promise<Said> =>
  said([command, "a.schedule"], undefined, false, new Map([["a.schedule", Buffer.from(text)]]));

function assertRoundTrip(file: ScheduleFile): void {
  const read = scheduleIn(scheduleText(file, file.text));
  assert.equal(
    { ...read, schedule: normalized(read.schedule) },
    { ...file, schedule: normalized(file.schedule) },
  );
}

test("the binary schedule of each release becomes text without loss", () => {
  const folder = new URL("test/fixtures/releases/schedules/", root);
  for (const name of readdirSync(folder))
    assertRoundTrip(scheduleIn(readFileSync(new URL(name, folder))));
});

test("any names, values and times are read as they were written", async () => {
  const special = fc.constantFrom(
    "fault",
    "named",
    "->",
    "true",
    "1",
    "Infinity",
    "#",
    "\r\n",
    "\ud800",
    "\u2028",
  );
  const text = fc.oneof(special, fc.string(), fc.string({ unit: "binary" }));
  const number = fc.double({ noNaN: true }).map((value) => value + 0);
  const plain = { noNullPrototype: true };
  const pairs = fc.dictionary(text, fc.oneof(text, number, fc.boolean()), plain);
  const time = fc.oneof(
    fc.maxSafeNat(),
    fc.nat(100).map((seconds) => seconds * 1e6),
  );
  const strike = fc.record(
    { type: fc.constant("crash"), machine: text, power: fc.boolean() },
    plain,
  );
  const operation = fc.record({
    client: text,
    atUs: time,
    choices: pairs,
    outcomes: fc.array(text),
  });
  const lane = fc.constant("net/store 1>pd 1/call Tso");
  const schedule = fc.record({
    drawn: fc.array(text),
    settings: pairs,
    strikes: fc.array(fc.record({ name: text, atUs: time, lastsUs: time, strike }, plain)),
    operations: fc.array(operation).map((all) => all.map((one, i) => ({ ...one, number: i }))),
    fates: fc.array(
      fc.record({ lane, number: fc.nat(), held: fc.boolean(), delays: fc.array(time) }, plain),
    ),
    safetyUs: time,
    byReference: fc.constant(true as const),
  });
  const file = fc.record({
    scenario: text,
    seed: text,
    check: text,
    text,
    failedUs: time,
    schedule,
  });
  await fc.assert(fc.property(file, assertRoundTrip));
});

test("line ends, byte order marks, UTF-16 and spacing do not change the meaning", () => {
  const utf16 = (): Buffer => Buffer.from(`\ufeff${EXAMPLE}`, "utf16le");
  for (const bytes of [
    Buffer.from(`\ufeff${EXAMPLE.replaceAll("\n", " \t\r\n")}`),
    Buffer.from(`# A title\r${EXAMPLE.trim().replaceAll("\n", "\r")}`),
    Buffer.from(EXAMPLE.replaceAll("=", " = ").replace("2.5s", "2500ms")),
    asUtf8(utf16()),
    asUtf8(utf16().swap16()),
  ])
    assert.equal(scheduleIn(bytes), scheduleIn(Buffer.from(EXAMPLE)));
  const latin1 = Buffer.from(EXAMPLE.replace("power loss", "café"), "latin1");
  assert.throws(() => scheduleIn(latin1), /:7: .*save the file as UTF-8/);
});

test("a wrong edit is refused with the file, the line and the remedy", async () => {
  for (const [find, replace, line, remedy] of [
    ["rutile schedule 2", "", 2, '"rutile schedule 2" as the first line'],
    ["schedule 2", "schedule 3", 1, "use the release that wrote the file"],
    ["partitions", "partition", 2, "list"],
    ["seed 1", "", 1, 'add a line such as "seed 1"'],
    ["seed 1", "seed 1\nseed 2", 4, "already in line 3; remove one"],
    ["seed 1", "sead 1", 3, "did you mean seed?"],
    ["stores=3", "stores=0", 4, "a whole number from 1"],
    ["stores=3", "stores 3", 4, "write name=value"],
    ["stores=3", "memtableBytes=8k", 4, "must be a number"],
    ["stores=3", "blockBytes=0", 4, "above 0"],
    ["stores=3", "idBatch=1.5", 4, "whole"],
    ["stores=3", "tickMs=0", 4, "above 0"],
    ["stores=3", "network={}", 4, 'such as {"latency"'],
    ["set stores=3", "option fast=true", 4, "byReference"],
    ["2.5s", "2,5s", 7, "a time such as 1.5s"],
    ["2.5s", "-2s", 7, "a time such as 1.5s"],
    ["2.5s", "2.5us", 7, "whole microseconds"],
    ["2.5s", "", 7, "the time is missing"],
    ["crash", "crsh", 7, "did you mean crash?"],
    ["for 800ms", "", 7, '"for 2s"'],
    ["power=", "powr=", 7, "did you mean power?"],
    ["=true", "=yes", 7, "true or false"],
    ["=true", "=true power=false", 7, "given twice"],
    ['machine="store 1"', "", 7, "add machine="],
    ['"store 1"', "store 1", 7, "double quotes"],
    ['"store 1"', "“store 1”", 7, "straight double quotes"],
    ['"store 1"', '"store 1', 7, "add the missing quote"],
    ["client2", "client1", 8, "in line 6; give this one a higher number"],
    ["faults-end 5s", "1s fault clog for 1s nodes=[] links=[1]", 9, "a list of links"],
    ["faults-end 5s", 'message "net/a>b/c" 1 late', 9, '"takes 20ms"'],
  ] as const) {
    const { status, out, err } = await sim("replay", EXAMPLE.replace(find, replace));
    assert.equal([status, out], [2, ""], replace);
    assert.ok(err.startsWith(`sim: a.schedule:${line}: `) && err.includes(remedy), err);
  }
});

test("after any edit, a file either is refused at a line or can be written again", async () => {
  const place = fc.integer({ min: "rutile schedule".length, max: EXAMPLE.length });
  const property = fc.property(place, fc.nat(9), fc.string(), (at, removed, added) => {
    const read = decodeSchedule(
      Buffer.from(EXAMPLE.slice(0, at) + added + EXAMPLE.slice(at + removed)),
    );
    if (read.ok) assertRoundTrip(read.file);
    else assert.ok(read.line, read.reason);
  });
  await fc.assert(property, { numRuns: 1000 });
});

test("the manual's example runs whole, without a warning", async () => {
  const { status, out, err } = await sim("replay", EXAMPLE);
  assert.equal([status, err], [0, ""]);
  assert.match(out, "3 of 3 faults and operations");
});

test("a replay warns about each line that it could not follow", async () => {
  const added = [
    ["set memtablBytes=2000", "did you mean memtableBytes?"],
    ["set productionTimers=1", "give a boolean"],
    ["9s client5 operation 0", "ended by 5s; move"],
    ["draw disc", "did you mean disk?"],
    ['3s fault pause for 1s machine="store 9"', "its target exists"],
    ["3s client99 operation 0", "no client client99"],
    ["2s client3 operation 0 kind=gte", "ran with kind="],
    ["2s client4 operation 0 knd=get", "did you mean kind?"],
    ['message "net/store 1>store 9/vote_request" 0 lost', "no such message"],
  ] as const;
  const { err } = await sim("replay", EXAMPLE + added.map(([line]) => line).join("\n"));
  const warnings = err.trim().split("\n");
  assert.is(warnings.length, added.length, err);
  for (const [i, [, remedy]] of added.entries()) {
    assert.match(warnings[i]!, `a.schedule:${10 + i}: warning: `);
    assert.match(warnings[i]!, remedy);
  }
});

test.run();
