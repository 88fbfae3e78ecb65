/** The engine's `LeaderClient` over the simulated network, for one run of a store's process. */
import { LeaderClient, type LeaderPorts } from "../../../engine/client/pd/leader-client.ts";
import { schedule } from "../event-queue.ts";
import type { Outcome, StoreMachine, World } from "../world.ts";
import { ATTEMPT_US, beginCall } from "../transport.ts";
import { answerOf, endpointsOf, memberAt } from "../endpoints.ts";

/** How often the timers of a paused process check whether it has resumed. */
const PAUSED_MS = 100;

export function pdClientOf(world: World, machine: StoreMachine): LeaderClient {
  const { incarnation } = machine;
  const inProcess = (run: () => void): void => {
    if (machine.incarnation !== incarnation) return;
    if (machine.status === "paused") ports.after(PAUSED_MS, run);
    else run();
  };
  const ports: LeaderPorts = {
    nowMs: () => world.timeUs / 1000,
    after(ms, run) {
      schedule(world.queue, world.timeUs + ms * 1000, {
        type: "action",
        name: "PD client timer",
        run: () => inProcess(run),
      });
    },
    call(endpoint, call, timeoutMs, done) {
      const answered = (outcome: Outcome): void => inProcess(() => done(answerOf(outcome)));
      const member = memberAt(world, endpoint);
      if (member === undefined) return ports.after(1, () => answered({ type: "lost" }));
      // The network loses single calls, which TCP would retransmit; they fail as a reset would.
      const timeoutUs = Math.min(ATTEMPT_US, Math.ceil(timeoutMs * 1000));
      beginCall(world, machine.node, member, call, timeoutUs, { type: "callback", answered });
    },
    log: () => undefined,
  };
  return new LeaderClient(ports, endpointsOf(world));
}
