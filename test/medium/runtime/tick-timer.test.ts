import * as assert from "uvu/assert";
import { TickTimer } from "../../../engine/service/tick-timer.ts";
import { suite } from "../../harness.ts";
import { ManualTimers } from "../../../sim/parts/admission/timers.ts";

const test = suite("the timer of ticks");

/** A machine that makes a step at each tick. `ticks` has the time and the skipped ones of each. */
function started(skippable: number) {
  const timers = new ManualTimers();
  const machine = { skippable, ticks: [] as string[] };
  const timer: TickTimer = new TickTimer({
    timers,
    tickMs: 50,
    skippable: () => machine.skippable,
    tick(skipped) {
      machine.ticks.push(`${timers.nowMs()}/${skipped}`);
      timer.stepped(timers.nowMs());
    },
  });
  timer.fire();
  return { timers, machine, timer };
}

test("a machine with work gets every tick", () => {
  const { timers, machine } = started(0);
  timers.advance(160);
  assert.equal(machine.ticks, ["0/0", "50/0", "100/0", "150/0"]);
});

test("an idle machine is told how many ticks were skipped, and other steps change nothing", () => {
  const { timers, machine, timer } = started(3);
  timers.advance(120);
  timer.stepped(120);
  timers.advance(300);
  assert.equal(machine.ticks, ["0/0", "201/3", "402/3"]);
});

test("a step that brings work gets the next tick that would have come", () => {
  const { timers, machine, timer } = started(3);
  timers.advance(70);
  machine.skippable = 0;
  timer.stepped(70);
  timers.advance(90);
  assert.equal(machine.ticks, ["0/0", "101/1", "151/0"]);
});

test("a step after a pause does not count the pause as skipped ticks", () => {
  const { timers, machine, timer } = started(3);
  machine.skippable = 0;
  timer.stepped(5000);
  timers.advance(201);
  assert.equal(machine.ticks, ["0/0", "201/3"]);
});

test("no step starts a stopped timer again", () => {
  const { timers, machine, timer } = started(3);
  timer.stop();
  machine.skippable = 0;
  timer.stepped(0);
  assert.is(timers.pending.size, 0);
});

test.run();
