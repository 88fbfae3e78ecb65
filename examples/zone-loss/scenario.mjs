import { defineScenario } from "rutile/sim";

export default defineScenario({
  summary: "three zones, one lost during a store's removal",
  cluster: {
    // Each zone has one member of PD. Zone a has stores 1 and 2, zone b 3 and 4, and zone c 5 and 6.
    zones: { a: { stores: 2 }, b: { stores: 2 }, c: { stores: 2 } },
    roundTrips: { a: { b: "2ms", c: "20ms" }, b: { c: "20ms" } },
    config: { store: "store.toml", pd: "pd.toml" },
  },
  duration: "1h",
  steps: [{ type: "remove-store", target: "store 2", at: "10s" }],
  // Each seed picks another moment of the removal.
  faults: [{ type: "power-loss", target: "zone b", at: ["10s", "15s"], for: "forever" }],
  bounds: { writesUnavailable: "10s", lostQuorums: 0, survives: { start: "zone" } },
});
