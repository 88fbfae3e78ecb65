/**
 * Clients and tools of older releases, as far as stores can tell them from today's: by the fields
 * of their subscriptions. Their other requests to stores are the same.
 */
import type { FeedStream, Ports } from "../../client/core/ports.ts";
import type { ChangeDataRequest, Event } from "../../engine/protocol/gen/cdcpb.ts";
import { seededDraws, settle } from "../base/decisions/decisions.ts";
import { pick } from "../base/random.ts";
import { violated } from "../checkers/verdict.ts";
import type { World } from "../kernel/world.ts";

export type Release = "current" | "0.4.0" | "0.3.0";

const UNSENT: Readonly<Record<Exclude<Release, "current">, Partial<ChangeDataRequest>>> = {
  "0.4.0": { sendsResolve: false, knowsExpiry: false },
  "0.3.0": { sendsResolve: false, knowsExpiry: false, allowsIdle: false, endTs: 0n },
};

/** The release of the run's tools, and of some of its watchers. */
export function oldestRelease({ decisions }: World): Release {
  const random = seededDraws(decisions, "knob/release");
  const drawn = pick<Release>(random, ["current", "current", "0.4.0", "0.3.0"]);
  return settle<Release>(decisions, "release", drawn, "current");
}

/** Whether a store has rightly ended a log backup of 0.3.0. */
export const isOutdated = (world: World, { message }: Error): boolean =>
  oldestRelease(world) === "0.3.0" && message.includes("without their expiry");

export function asRelease(world: World, ports: Ports, release: Release): Ports {
  if (release === "current") return ports;
  const feed = (address: string): FeedStream => {
    const stream = ports.transport.feed!(address);
    /** The subscriptions of log backups that have not been ended. */
    const logs = new Set<bigint>();
    const decoded = (given: Event): Event => {
      const { event, requestId, idle } = given;
      // There `idle` is a later field of the same `oneof`.
      if (release === "0.4.0") return idle === undefined ? given : { ...given, event: undefined };
      if (event?.case === "error") logs.delete(requestId);
      const rows = event?.case === "entries" && logs.has(requestId) ? event.value.entries : [];
      if (rows.some(({ expiresAtMs }) => expiresAtMs !== 0))
        violated(world, "backups", "a log backup of 0.3.0 stores a value without its expiry", {});
      return { ...given, idle: undefined };
    };
    return {
      send(request) {
        if (request.omitOldValues) logs.add(request.requestId);
        stream.send({ ...request, ...UNSENT[release] });
      },
      async receive() {
        const answer = await stream.receive();
        if (!answer.ok) return answer;
        return { ...answer, reply: { ...answer.reply, events: answer.reply.events.map(decoded) } };
      },
      cancel: () => stream.cancel(),
    };
  };
  return { ...ports, transport: { ...ports.transport, feed } };
}
