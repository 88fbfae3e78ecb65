/** Injects retryable region errors into the jobs that use the client library: GC and backups. */
import type { Ports } from "../../client/core/ports.ts";
import type { Context } from "../../engine/protocol/gen/kvrpcpb.ts";
import { regionErrorReply } from "../../engine/region/errors.ts";
import { seededDraws, settle } from "../base/decisions/decisions.ts";
import { chance } from "../base/random.ts";
import { drawRefusal } from "../cluster/service/refusals.ts";
import type { InternalJob } from "../kernel/request-path.ts";
import type { World } from "../kernel/world.ts";
import { withTikv } from "./calls.ts";

/** The share of seeds in which a job's calls are refused, in millionths. */
const CHANCE = 300_000;

export function withRefusals(world: World, ports: Ports, job: InternalJob): Ports {
  const { decisions, stores } = world;
  const drawn = chance(seededDraws(decisions, `knob/refusals/${job}`), CHANCE);
  if (!settle<boolean>(decisions, `refusals/${job}`, drawn, false)) return ports;
  return withTikv(ports, async (address, call, options) => {
    const store = stores.find(({ config }) => config.address === address);
    const { context } = call.request as { readonly context?: Context };
    const error = store && drawRefusal(world, store, job, context);
    if (error === undefined) return ports.transport.tikv(address, call, options);
    await ports.clock.sleep(1, undefined);
    return { ok: true, reply: regionErrorReply(call.method, error) };
  });
}
