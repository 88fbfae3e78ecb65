/**
 * The last phase of every run: an idle cluster releases what it holds, and frees its disk space.
 */
import type { World, Machine, StoreMachine } from "../kernel/world.ts";
import { isOver, runUntil } from "../kernel/loop.ts";
import { passed, violated } from "../checkers/verdict.ts";
import { type Holder, holdersOf } from "../cluster/holders.ts";
import { inventoryOf } from "../checkers/resources/inventory.ts";
import { excessSpace, LOOSE } from "../checkers/space.ts";
import { leftOutOf } from "../cluster/left-out.ts";
import { unavailableOf } from "../cluster/unavailable.ts";

const POLL_US = 100_000;
/** Longer than every timeout of the engine that frees a resource. */
const RELEASE_S = 90;
/** GC may scan only a few records per tick. */
const RECLAIM_S = 240;
/** A store keeps an upload that is not ingested for so long. */
const UPLOAD_S = 600;
const RECLAIM_POLL_S = 3;
const SPACE_CHECK_MS = 200;

/** Periodic work never stops, so it waits only for the items that exist now. */
export async function awaitRelease(world: World): Promise<void> {
  const deadlineUs = world.timeUs + RELEASE_S * 1e6;
  const servers = healed(world, world.servers);
  const holders: readonly Holder[] = [
    ...servers.map((machine) => ({
      name: machine.name,
      machine,
      items: () => inventoryOf(world, machine),
    })),
    ...holdersOf(world).filter(({ machine }) =>
      machine ? servers.includes(machine) : servers.length > 0,
    ),
  ];
  const held = holders.map((holder) => ({ holder, items: [...holder.items()] }));
  while (!isOver(world)) {
    const leak = held.find(({ items }) => items.length > 0);
    if (leak === undefined) return passed(world, "leaks", servers.length);
    if (world.timeUs >= deadlineUs) {
      const { name, machine } = leak.holder;
      const text = `after ${RELEASE_S} idle seconds ${name} still has ${leak.items.slice(0, 5).join(", ")}`;
      return violated(world, "leaks", text, { nodes: machine ? [name] : [] });
    }
    await runUntil(world, world.timeUs + POLL_US);
    for (const server of held.filter(({ items }) => items.length > 0)) {
      const present = new Set(server.holder.items());
      server.items = server.items.filter((item) => present.has(item));
    }
  }
}

export async function awaitSpaceBound(world: World): Promise<void> {
  let stores = healed(world, world.stores);
  const uploading = stores.filter(({ state }) => (state?.imports.uploads.length ?? 0) > 0);
  const limitOf = (store: StoreMachine): number =>
    RECLAIM_S + (uploading.includes(store) ? UPLOAD_S : 0);
  for (let idleS = 0; !isOver(world); idleS += RECLAIM_POLL_S) {
    // The live data in a corrupt table cannot be measured.
    const measured = stores.filter(
      ({ state, disk }) => state !== undefined && disk.damaged().length === 0,
    );
    stores = measured.filter((store) => excessSpace(world, store, LOOSE) !== undefined);
    passed(world, "disk space", measured.length - stores.length);
    if (stores.length === 0) return;
    const store = stores.find((one) => idleS >= limitOf(one));
    if (store !== undefined) {
      const text = `after ${limitOf(store)} idle seconds ${excessSpace(world, store, LOOSE)}`;
      return violated(world, "disk space", text, { nodes: [store.name] });
    }
    stores.forEach(enableReclamation);
    await runUntil(world, world.timeUs + RECLAIM_POLL_S * 1e6);
  }
}

/** Turns on the reclamation of space in a store whose scenario has turned it off. */
function enableReclamation(store: StoreMachine): void {
  const { state } = store;
  if (state?.config.space.checkMs !== 0) return;
  const space = { ...state.config.space, checkMs: SPACE_CHECK_MS, gcSpeedup: 8 };
  store.state = { ...state, config: { ...state.config, space } };
}

/** None if a group is lost: its requests and entries wait for ever. */
const healed = <Server extends Machine>(
  world: World,
  servers: readonly Server[],
): readonly Server[] =>
  unavailableOf(world).exemptions.size > 0
    ? []
    : servers.filter((server) => !leftOutOf(world).has(server));
