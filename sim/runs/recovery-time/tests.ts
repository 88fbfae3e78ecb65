/**
 * Tests of how fast a cluster recovers. One may end a run in which everything has converged: the
 * cluster then has the data, regions and settings that the faults have left, and no other fault or
 * client is active. So a single event has a known cost, and the time after it can be bounded.
 */
import { seededDraws, settle } from "../../base/decisions/decisions.ts";
import { isTimed } from "../../kernel/timing.ts";
import type { World } from "../../kernel/world.ts";
import { pickWeighted, type Random } from "../../base/random.ts";
import type { Scenario } from "../scenario.ts";
import { testFailover, testRestart } from "./elections.ts";
import { testLargeRestart } from "./large-restart.ts";
import { testOperator } from "./operator.ts";
import { testThroughput } from "./throughput.ts";
import { leftOutOf } from "../../cluster/left-out.ts";
import { unavailableOf } from "../../cluster/unavailable.ts";
import { precondition } from "../../checkers/preconditions.ts";

const TESTS: Readonly<Record<string, (world: World, random: Random) => Promise<void>>> = {
  failover: testFailover,
  restart: testRestart,
  "large restart": testLargeRestart,
  overload: testThroughput,
  operator: testOperator,
};

const WEIGHTS: readonly (readonly [weight: number, test: string])[] = [
  [1, "none"],
  [1, "operator"],
  [3, "failover"],
  [1, "restart"],
  [1, "large restart"],
  [2, "overload"],
];

/** Runs the test of the setting `recoveryTest`. */
export async function testRecoveryTime(world: World, scenario: Scenario): Promise<void> {
  if (scenario.endsWithOperator === true)
    return testOperator(world, seededDraws(world.decisions, "operator"));
  if (scenario.testsRecoveryTime !== true || !isTimed(world)) return;
  if (!precondition(world, "recovery time", "all servers are intact", isIntact(world))) return;
  const random = seededDraws(world.decisions, "knob/recoveryTest");
  const name = settle(world.decisions, "recoveryTest", pickWeighted(random, WEIGHTS), "none");
  if (Object.hasOwn(TESTS, name)) await TESTS[name]?.(world, random);
}

/** Damage that nobody has read yet would be a second fault. */
const isIntact = (world: World): boolean =>
  leftOutOf(world).size === 0 &&
  unavailableOf(world).exemptions.size === 0 &&
  world.servers.every(({ status, disk }) => status === "up" && disk.damaged().length === 0);
