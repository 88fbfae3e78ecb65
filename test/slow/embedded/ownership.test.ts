/**
 * The decisions of a shared database's processes, under generated starts, ends, pauses and
 * removals.
 */
import assert from "node:assert/strict";
import { rejects } from "node:assert/strict";
import * as fc from "fast-check";
import { unreachable } from "../../../engine/base/assert.ts";
import * as ownership from "../../../embedded/shared/ownership.ts";
import { suite } from "../../harness.ts";
import { Directory, type Machine, Process } from "../../rig/embedded/ownership-model.ts";

const test = suite("embedded: ownership");

const PARTICIPANTS = ["application", "writing_tool", "reading_tool"] as const;
const FAULTS = ["suspend", "remove", "open unshared", "start denied"] as const;
const KINDS = [...PARTICIPANTS, "step", "step", "step", "run", "run", "close", "kill"] as const;
type Kind = (typeof KINDS)[number] | (typeof FAULTS)[number];
type Event = { readonly kind: Kind; readonly number: number };

const anyHistory = fc.subarray([...FAULTS]).chain((faults) => {
  const kind = fc.constantFrom<Kind>(...KINDS, ...KINDS, ...faults);
  return fc.array(fc.record({ kind, number: fc.nat(59) }), { maxLength: 80, size: "max" });
});

const UNSHARED = { name: "a process that does not share" };

function perform(directory: Directory, machine: Machine, { kind, number }: Event): unknown {
  const { live } = directory;
  const one = live[number % live.length];
  switch (kind) {
    case "application":
    case "writing_tool":
    case "reading_tool":
      return new Process(directory, machine, kind, true);
    case "start denied":
      return new Process(directory, machine, "application", false);
    case "step":
      return one?.step();
    case "run":
      return directory.run(number < 50 ? number % 10 : (number - 49) * 100);
    case "close":
      return one?.close();
    case "kill":
      return one?.kill();
    case "suspend":
      return one && (one.isSuspended = !one.isSuspended);
    case "remove":
      return (directory.database += 1);
    case "open unshared":
      if (directory.files === UNSHARED) return (directory.files = undefined);
      directory.writes += directory.files === undefined ? 1 : 0;
      return (directory.files ??= UNSHARED);
    default:
      return unreachable(kind);
  }
}

/** Only the fault that it names excuses an end. */
function checkEnd(one: Process, directory: Directory, kinds: ReadonlySet<Kind>): void {
  const { name, ending } = one;
  if (ending === undefined) return;
  const cause = ending.type === "failed" ? ending.cause : ending.type;
  const excuses: Record<string, boolean> = {
    closed: one.isClosing,
    timed_out: !one.hasOpened && kinds.has("suspend"),
    removed: one.database !== directory.database,
    denied: !one.hasOpened && !one.mayOwn,
    [UNSHARED.name]: !one.hasOpened || one.participant === "reading_tool",
  };
  assert.ok(excuses[cause], `${name} has ended: ${cause}`);
}

function checkHistory(machine: Machine, events: readonly Event[]): void {
  const directory = new Directory();
  for (const event of events) perform(directory, machine, event);
  // A tool that is suspended without being the owner must delay nobody.
  const isHarmless = (one: Process): boolean =>
    one.participant === "reading_tool" && one.isSuspended && !one.isClosing;
  const running = directory.processes.filter((one) => !isHarmless(one));
  for (const one of running) one.isSuspended = false;
  if (directory.files === UNSHARED) directory.files = undefined;
  directory.run(400);

  const kinds = new Set(events.map(({ kind }) => kind));
  for (const one of directory.processes) checkEnd(one, directory, kinds);
  const live = running.filter((one) => one.isAlive);
  const writers = live.filter((one) => one.mayOwn && one.participant !== "reading_tool");
  const owner = directory.lock;
  for (const one of live) {
    assert.ok(!one.isClosing, `${one.name} has not closed`);
    assert.equal(one.database, directory.database, `${one.name} goes on after a removal`);
    assert.ok(one.isServing || (!one.mayOwn && writers.length === 0), `${one.name} has no role`);
    if (one.participant === "application" && one.mayOwn)
      assert.equal(owner?.participant, "application", "a tool has not handed over");
  }
  const owners = live.filter((one) => one.role?.type === "owner");
  assert.equal(owners.length, Math.min(1, writers.length));
}

const propertyOf = (machine: Machine) =>
  fc.property(anyHistory, (events) => checkHistory(machine, events));

test("every process gets a role, an application owns, and only a fault ends one", async () => {
  await fc.assert(propertyOf(ownership), { numRuns: Number(process.env["HISTORIES"] ?? 1000) });
});

type Edit = (state: ownership.State, input: ownership.Input) => Partial<ownership.Step> | false;
const BUGS: Record<string, Edit> = {
  "a tool does not hand over": (_, { type }) => type === "application_joined" && { effects: [] },
  "a tool takes the database back at once": (state, { type }) =>
    type === "released" && { effects: [{ type: "own" }], state: { ...state, phase: "opening" } },
  "a killed owner counts as one that does not share": (state, input) =>
    input.type === "in_use" &&
    !input.isShared &&
    ownership.step(state, { type: "failed", cause: input.detail }, 0),
  "a close during a takeover keeps the new role": (state, input) =>
    input.type === "acquired" && ownership.step({ ...state, ending: undefined }, input, 0),
};

for (const [name, edit] of Object.entries(BUGS)) {
  test(`the checks find the bug: ${name}`, async () => {
    const step: Machine["step"] = (state, input, nowMs) => {
      const edited = edit(state, input);
      return edited === false
        ? ownership.step(state, input, nowMs)
        : { state, effects: [], ...edited };
    };
    const property = propertyOf({ start: ownership.start, step });
    await rejects(fc.assert(property, { numRuns: 5000, endOnFailure: true }), /Property failed/);
  });
}

test.run();
