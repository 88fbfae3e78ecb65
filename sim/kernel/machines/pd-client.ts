/** The engine's `LeaderClient` over the simulated network, for one run of a store's process. */
import { LeaderClient, type LeaderPorts } from "../../../client/core/pd/leader-client.ts";
import { schedule } from "../event-queue.ts";
import type { Outcome, StoreMachine, World } from "../world.ts";
import { ATTEMPT_US, beginCall } from "../transport.ts";
import { answerOf, endpointsOf, memberAt } from "../endpoints.ts";
import { CONNECT_FAILED, CONNECT_FAILS_MS, Connections } from "../connections.ts";

/** How often the timers of a paused process check whether it has resumed. */
const PAUSED_MS = 100;

export function pdClientOf(world: World, machine: StoreMachine): LeaderClient {
  const { incarnation } = machine;
  const connections = new Connections(world, machine.name);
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
      const member = memberAt(world, endpoint);
      if (member === undefined) return ports.after(1, () => done(answerOf({ type: "lost" })));
      const { to, onOutcome } = connections.destinationOf(member) ?? {};
      if (to === undefined) return ports.after(CONNECT_FAILS_MS, () => done(CONNECT_FAILED));
      const answered = (outcome: Outcome): void =>
        inProcess(() => {
          onOutcome?.(outcome);
          done(answerOf(outcome));
        });
      // The network loses single calls, which TCP would retransmit; they fail as a reset would.
      const timeoutUs = Math.min(machine.pdAttemptUs ?? ATTEMPT_US, Math.ceil(timeoutMs * 1000));
      beginCall(world, machine.node, to, call, timeoutUs, { type: "callback", answered });
    },
    reconnect: (endpoint) => connections.reconnect(memberAt(world, endpoint)),
    log: () => undefined,
  };
  return new LeaderClient(ports, endpointsOf(world));
}
