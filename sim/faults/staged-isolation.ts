/**
 * Isolates a leader in two stages. First some followers (`heirs`) are cut off from it. After their
 * election timeout the others (`friends`) restart and are cut off too. Clients still reach all
 * nodes.
 */
import { type Group, groupChecker } from "../checkers/group.ts";
import { isAlive } from "../kernel/inbox.ts";
import { restart } from "../kernel/machines/process.ts";
import type { Machine, World } from "../kernel/world.ts";
import { cut, mend } from "../network/network.ts";
import { below, between, pick, shuffled } from "../base/random.ts";
import { later } from "../cluster/later.ts";
import { machineCalled } from "../cluster/targets.ts";
import { bothWays } from "../network/topology.ts";
import { type TimedFault, lasting } from "./definition.ts";
import { seconds } from "../base/trace/trace.ts";

export interface StagedIsolation {
  readonly type: "betray";
  readonly leader: string;
  readonly heirs: readonly string[];
  readonly friends: readonly { readonly machine: string; readonly downUs: number }[];
  /** The time between the two cuts. */
  readonly waitUs: number;
}

export const STAGED_ISOLATION: TimedFault<{ readonly type: "betray" }, StagedIsolation> = {
  types: ["betray"],
  events: { betray: { leader: "text", heirs: "list", friends: "list", waitUs: "number" } },
  draw(world, random) {
    const groups = [...groupChecker(world).groups.values()];
    const led = groups.flatMap((group) => leaderAndFollowers(group) ?? []);
    if (led.length === 0) return undefined;
    const { leader, others } = pick(random, led);
    const order = shuffled(random, others);
    const successors = order.slice(0, 1 + below(random, order.length >> 1));
    const { electionMs } = world.knobs;
    return {
      type: "betray",
      leader: leader.name,
      heirs: successors.map(({ name }) => name),
      friends: order
        .slice(successors.length)
        .map(({ name }) => ({ machine: name, downUs: between(random, 1000, 200_000) })),
      waitUs: between(random, electionMs, 2 * electionMs) * 1000,
    };
  },
  inject(world, faultEvent, lastsUs) {
    const { heirs: successors, friends: remainingFollowers, waitUs } = faultEvent;
    const leader = machineCalled(world, faultEvent.leader);
    if (leader === undefined) return undefined;
    sever(world, leader, successors, waitUs + lastsUs);
    const names = remainingFollowers.map(({ machine }) => machine);
    later(world, waitUs, "friends forget", () => {
      sever(world, leader, names, lastsUs);
      for (const { machine: name, downUs } of remainingFollowers) {
        const friend = machineCalled(world, name);
        if (friend !== undefined && isAlive(friend)) restart(world, friend, "process", downUs);
      }
    });
    return { end: undefined };
  },
  describe(event, lastsUs) {
    const remainingFollowers = event.friends.map(({ machine }) => machine).join(", ");
    return (
      `${event.leader} and ${event.heirs.join(", ")} are cut apart; ${remainingFollowers} will be restarted ` +
      `in ${seconds(event.waitUs)} and be cut off from it too, ${lasting(lastsUs)}`
    );
  },
};

/** The leader of the group's latest term and the others, where there are two of them at least. */
function leaderAndFollowers(
  group: Group,
): { leader: Machine; others: readonly Machine[] } | undefined {
  const living = [...group.members.values()].filter(
    ({ machine, raft, incarnation }) =>
      raft !== undefined && isAlive(machine) && incarnation === machine.incarnation,
  );
  const leaders = living.filter(({ raft }) => raft?.role === "leader");
  const [leader] = leaders.sort((a, b) => b.raft!.term - a.raft!.term);
  if (leader === undefined || living.length < 3) return undefined;
  const { machine } = leader;
  return {
    leader: machine,
    others: living.flatMap((other) => (other === leader ? [] : other.machine)),
  };
}

function sever(world: World, one: Machine, names: readonly string[], lastsUs: number): void {
  const others = names.flatMap((name) => machineCalled(world, name)?.node ?? []);
  const links = bothWays([one.node], others);
  cut(world.network, links);
  later(world, lastsUs, "end of betrayal", () => mend(world.network, links));
}
