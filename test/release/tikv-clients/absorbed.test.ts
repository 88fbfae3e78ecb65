/**
 * Shows that every tested client hides the faults of `--faults absorbed`. Each client makes its
 * calls in turn without retries, and each sort of call meets each kind. `TEST_FAULTS` tries other
 * kinds.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { Cluster } from "../../../chaos/cluster/cluster.ts";
import { isHidden, softened } from "../../../chaos/faults/absorbed.ts";
import { CATALOG } from "../../../chaos/faults/catalog.ts";
import { weightAt } from "../../../chaos/faults/choices.ts";
import type { Draw, Place } from "../../../chaos/faults/draws.ts";
import { Injector } from "../../../chaos/faults/injector.ts";
import { type Kind, mixOf, parseFaults, sizeFor } from "../../../chaos/faults/kinds.ts";
import { Workspace } from "../../../chaos/processes/workspace.ts";
import { pick, randomOf } from "../../../sim/base/random.ts";
import { SEED } from "../../rig/runner/seed.ts";
import { type Caller, type Tested, testedClients } from "../../rig/tikv-clients/callers.ts";
import { suite, tally } from "../../harness.ts";

const test = suite("TiKV's clients: absorbed faults");

const CHANGE_WITHIN_MS = 20_000;
const MAX_ROUNDS = 10;
const selection = parseFaults(process.env["TEST_FAULTS"] ?? "absorbed");
if (!selection.ok) throw new Error(`TEST_FAULTS does not take ${selection.unknown}`);
const { kinds } = selection;
const mix = { ...mixOf(1, kinds), isAbsorbed: true };
const random = randomOf(String(SEED));

test.withChecks("no client notices an absorbed fault", async () => {
  const clients = await testedClients();
  // Raw and transactional keys do not mix.
  await Promise.all([check("raw", clients), check("transactions", clients)]);
});

async function check(sort: "raw" | "transactions", clients: readonly Tested[]): Promise<void> {
  const workspace = new Workspace();
  const cluster = new Cluster(workspace);
  /** By key, the kind that the call on it is still to meet. */
  const aimed = new Map<string, Kind>();
  let acted = 0;
  /** Whether `--faults absorbed` keeps the kind from this client. */
  let isExempt = false;
  const injector = new Injector(cluster, () => (acted += 1));
  const callers: Caller[] = [];
  let keys = 0;
  let allows: Place["allows"] = () => true;

  /** Returns the calls that have noticed a fault. */
  async function callAll({ calls }: Caller, kind: Kind | undefined): Promise<readonly string[]> {
    const noticed: string[] = [];
    for (const [title, call] of Object.entries(calls)) {
      if (title.startsWith("raw") !== (sort === "raw")) continue;
      // An encoded border can divide raw keys only within their first eight bytes.
      const key = `k${String(++keys).padStart(5, "0")}`;
      // A scan must find what was written on both sides of any new border.
      const scanned = title.endsWith("scan") ? [`${key}a`, `${key}b`, `${key}c`] : [];
      const [, write] = Object.entries(calls).find(([name]) =>
        name.startsWith(sort === "raw" ? "raw put" : "commit"),
      )!;
      for (const one of scanned) await write(one);
      if (kind !== undefined) aimed.set(key, kind);
      const text = await call(key);
      // A change of a region can outlast its call, and would keep the next fault from acting.
      if (kind !== undefined && CATALOG[kind].resource === "cluster")
        await cluster.waitFor(() => allows(kind), CHANGE_WITHIN_MS);
      const isRefused = title === "raw swap" && text.includes("=");
      const lacksKey = scanned.some((one) => !text.includes(`${one}=x`));
      if (!text.startsWith("ok") || isRefused || lacksKey)
        noticed.push(`${title}: ${text.slice(0, 300)}`);
    }
    return noticed;
  }

  try {
    await cluster.open(sizeFor(kinds), injector.intercept);
    callers.push(...(await Promise.all(clients.map(({ connect }) => connect(cluster.pd)))));
    await Promise.all(callers.map((caller) => callAll(caller, undefined)));
    const draw = drawFrom(aimed);
    injector.start((place) => {
      allows = place.allows;
      const kind = aimed.get(place.target.request.keys[0] ?? "");
      if (kind === undefined || mix.onlyHidden !== true || isHidden(kind, place.target))
        return draw(place);
      isExempt = true;
      return undefined;
    });
    // Only one hold or change of the cluster acts at a time, so the clients take turns.
    for (const kind of kinds) {
      for (const [i, caller] of callers.entries()) {
        [acted, isExempt] = [0, false];
        const noticed = [...(await callAll(caller, kind))];
        // PD can refuse a change of a region for longer than these calls take.
        const isUntested = (): boolean => acted === 0 && !isExempt;
        for (let round = 1; round < MAX_ROUNDS && isUntested(); round++) {
          await sleep(1000);
          noticed.push(...(await callAll(caller, kind)));
        }
        const outcome =
          acted === 0 && isExempt
            ? `never gets ${kind}`
            : `hides ${kind}, which acted ${acted} times`;
        const title = `${clients[i]!.name}, ${sort}: ${outcome}`;
        if (!isUntested() && noticed.length === 0) tally.passed(title);
        else tally.failed(title, noticed.join("\n"));
      }
    }
  } catch (error) {
    tally.failed(sort, error);
  } finally {
    await Promise.all(callers.map(({ end }) => end()));
    await cluster.close();
    workspace.clear();
  }
}

function drawFrom(aimed: Map<string, Kind>): Draw {
  return ({ site, number, target, allows }) => {
    const key = target.request.keys[0] ?? "";
    const kind = aimed.get(key);
    if (kind === undefined || !allows(kind)) return undefined;
    const choices = CATALOG[kind].choices.filter((one) => weightAt(one, target) > 0);
    // A transaction gets its fault at any of its requests.
    if (choices.length === 0 || (target.txn && !target.commits && random() < 0.5)) return undefined;
    aimed.delete(key);
    const { moment, variant, seconds: all = [0] } = pick(random, choices);
    return softened(
      { kind, site, number, moment, variant, seconds: pick(random, all) },
      target,
      mix,
    );
  };
}

test.run();
