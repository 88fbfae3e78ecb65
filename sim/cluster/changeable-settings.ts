/**
 * The settings in which servers may differ, and which a restart may change while the data stay.
 * Each draw begins again from the seed's settings, so that a value moves in both directions.
 */
import { type Decisions, seededDraws, settle } from "../base/decisions/decisions.ts";
import { below, type Choice, pick, type Random, sample } from "../base/random.ts";
import { type Knobs, SETTINGS } from "../kernel/knobs.ts";
import { smallValuesOf } from "./small-limits.ts";

type Values = { readonly [Name in keyof Knobs]?: readonly Knobs[Name][] };

const MAX_CHANGES = 20;
/** The shortest that a seed draws for a whole cluster. */
const MIN_ELECTION_MS = 600;

export function drawSettings(knobs: Knobs, random: Random): Partial<Knobs> {
  const all = Object.entries(changeableValues(knobs)) as [string, unknown[]][];
  const changed = sample(random, all, 1 + below(random, MAX_CHANGES));
  return {
    // Leases rest on it, so it is always drawn.
    electionMs: pick(random, electionTimeouts(knobs)),
    ...Object.fromEntries(changed.map(([name, values]) => [name, pick(random, values)])),
  };
}

/** The lease follows the election timeout. */
export function withSettings(knobs: Knobs, settings: Partial<Knobs>): Knobs {
  const leaseMs = (knobs.leaseMs * (settings.electionMs ?? knobs.electionMs)) / knobs.electionMs;
  return { ...knobs, leaseMs: Math.floor(leaseMs), ...settings };
}

/** What a server first starts with. A schedule names a difference as in `store 1/tickMs`. */
export function ownKnobs(decisions: Decisions, knobs: Knobs, server: string): Knobs {
  if (!knobs.unequalSettings) return knobs;
  const drawn = drawSettings(knobs, seededDraws(decisions, `knob/${server}`));
  const settled = Object.entries(drawn).map(([name, value]) => {
    const common = (knobs[name as keyof Knobs] ?? 0) as Choice;
    return [name, settle(decisions, `${server}/${name}`, value as Choice, common)] as const;
  });
  return withSettings(knobs, Object.fromEntries(settled) as Partial<Knobs>);
}

function electionTimeouts({ electionMs, heartbeatMs }: Knobs): readonly number[] {
  const leastMs = Math.min(Math.max(MIN_ELECTION_MS, 2 * heartbeatMs), electionMs);
  return [0.25, 0.5, 1, 2].map((times) => Math.max(leastMs, Math.floor(electionMs * times)));
}

export const changeableValues = (knobs: Knobs): Values => ({
  ...Object.fromEntries(
    Object.entries(smallValuesOf(knobs)).map(([path, values]) => [path, [0, ...values]]),
  ),
  electionMs: electionTimeouts(knobs),
  storeHeartbeatMs: [knobs.storeHeartbeatMs, 1.5 * knobs.storeHeartbeatMs],
  ...Object.fromEntries(
    Object.entries(SETTINGS).flatMap(([name, row]) => (row.length > 2 ? [[name, row[2]]] : [])),
  ),
  heartbeatMs: SETTINGS.heartbeatMs[2].map((ms) =>
    Math.min(ms, Math.floor(electionTimeouts(knobs)[0]! / 2)),
  ),
});
