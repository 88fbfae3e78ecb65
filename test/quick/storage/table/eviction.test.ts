import * as assert from "uvu/assert";
import { EvictionRing } from "../../../../engine/storage/table/eviction.ts";
import type { Resident } from "../../../../engine/storage/table/eviction.ts";
import { suite } from "../../../harness.ts";

const test = suite("cache eviction");

class Named implements Resident {
  readonly name: number;
  readonly weight = 1;
  chances = 0;
  place = -1;

  constructor(name: number) {
    this.name = name;
  }
}

/** Adds `resident` to a ring of capacity `room`, and returns the evicted entries. */
function enter(ring: EvictionRing<Named>, resident: Named, room: number): number[] {
  const gone: number[] = [];
  ring.add(resident);
  while (ring.weight > room) {
    const victim = ring.victim();
    ring.remove(victim);
    gone.push(victim.name);
  }
  return gone;
}

test("entries without hits are evicted in insertion order", () => {
  const ring = new EvictionRing<Named>();
  const gone: number[] = [];
  for (let name = 0; name < 40; name++) gone.push(...enter(ring, new Named(name), 5));
  assert.equal(
    gone,
    Array.from({ length: 35 }, (_, i) => i),
  );
});

test("an entry that is hit in every round is never evicted", () => {
  const ring = new EvictionRing<Named>();
  for (let name = 0; name < 5; name++) enter(ring, new Named(name), 5);
  // It enters a full ring, as a table does that a compaction has made.
  const busy = new Named(1000);
  enter(ring, busy, 5);
  for (let name = 5; name < 100; name++) {
    busy.chances = 1;
    enter(ring, new Named(name), 5);
    assert.is.not(busy.place, -1, `gone when ${name} came`);
  }
});

test.run();
