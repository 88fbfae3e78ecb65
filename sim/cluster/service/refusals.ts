/**
 * The retryable region errors that clients see all the time, for the requests that jobs make:
 * imports, plugins, the services for BR, GC and backups. A refused request has done nothing.
 */
import * as idMap from "../../../engine/base/id-map.ts";
import type { Context } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { Region } from "../../../engine/protocol/gen/metapb.ts";
import * as errors from "../../../engine/region/errors.ts";
import { reached } from "../coverage-points.ts";
import { seededDraws } from "../../base/decisions/decisions.ts";
import { perRun } from "../../kernel/run-state.ts";
import type { InternalJob } from "../../kernel/request-path.ts";
import type { StoreMachine, World } from "../../kernel/world.ts";
import { chance, pick, pickWeighted, type Random } from "../../base/random.ts";

const CAUSE = "injected by the simulator";
/** In millionths; one for each store and kind of job. */
const RATES = [20_000, 200_000];

type Refusal = (region: Region, store: number) => errors.RegionError;

/** The refusals after which a job continues have the most weight. */
const REFUSALS: readonly (readonly [weight: number, Refusal])[] = [
  [6, () => errors.serverIsBusy(CAUSE, 10)],
  [3, ({ id }) => errors.readIndexNotReady(id, CAUSE)],
  [1, ({ id }) => errors.notLeader(id, undefined)],
  [1, (region) => errors.epochNotMatch([region])],
  [1, ({ id }) => errors.regionNotFound(id)],
  [1, ({ id }) => errors.regionNotInitialized(id)],
  [1, ({ id }) => errors.proposalInMergingMode(id)],
  [1, errors.staleCommand],
  [1, errors.maxTimestampNotSynced],
  [1, (_, store) => errors.diskFull(store, CAUSE)],
];

const drawsOf = perRun(() => new Map<string, { random: Random; rate: number }>());

export function drawRefusal(
  world: World,
  { state, name, id }: StoreMachine,
  job: InternalJob,
  context: Context | undefined,
): errors.RegionError | undefined {
  const region = state && idMap.get(state.replicas.byId, context?.regionId ?? 0)?.region;
  if (region === undefined || world.phase !== "safety") return undefined;
  const stream = `refusals/${job}/${name}`;
  let draws = drawsOf(world).get(stream);
  if (draws === undefined) {
    const random = seededDraws(world.decisions, stream);
    drawsOf(world).set(stream, (draws = { random, rate: pick(random, RATES) }));
  }
  if (!chance(draws.random, draws.rate)) return undefined;
  reached(world, `${job} request refused`);
  return pickWeighted(draws.random, REFUSALS)(region, id);
}
