/** Each removes a protection of the clients that skip keys. */
import type { PlantedBug } from "./bug.ts";

const SAFE_LOOKUPS = "engine/service/safe-lookups/safe-lookups.ts";
const STAND_IN_CALLS = "engine/service/safe-lookups/stand-in-calls.ts";

export const LOOKUP_BUGS: readonly PlantedBug[] = [
  {
    id: "P45",
    name: "a member refuses the lookups of a Rust client that cannot yet reconnect",
    source: "TiKV's PD",
    tier: 1,
    edits: [
      {
        file: SAFE_LOOKUPS,
        find: "if (this.#untilReconnectionMs(call) > 0) return giveUp",
        replace: "if (this.#untilReconnectionMs(call) > 9999) return giveUp",
      },
    ],
    scenarios: ["outages"],
  },
  {
    id: "P46",
    name: "a member without a leader lets the Rust client's reconnection fail",
    source: "TiKV's PD",
    tier: 1,
    edits: [
      {
        file: SAFE_LOOKUPS,
        find: "withFallback(outcome.response, this.#ports.ownName)",
        replace: 'withFallback(outcome.response, "")',
      },
    ],
    scenarios: ["outages"],
  },
  {
    id: "P47",
    name: "every client is sent to the stand-in",
    source: "a protection without its trait",
    tier: 1,
    edits: [
      {
        file: SAFE_LOOKUPS,
        find: "if (call.traits?.skipsKeysWithoutRoute !== true) return false;",
        replace: "",
      },
    ],
    scenarios: ["outages"],
  },
  {
    id: "P48",
    name: "the Python client gets a route to a store that is down",
    source: "Rutile 0.13.0",
    tier: 1,
    edits: [
      {
        file: SAFE_LOOKUPS,
        find: "settle(accepts ? () => call.reply(route) : fail)",
        replace: "settle(() => call.reply(route))",
      },
    ],
    scenarios: ["outages"],
  },
  {
    id: "P49",
    name: "after a follower's hint, the Python client gets the address of a store that is down",
    source: "Rutile 0.13.0",
    tier: 1,
    edits: [
      {
        file: SAFE_LOOKUPS,
        find: "settle(accepts ? () => call.reply(standIn.storeReply(store)) : fail)",
        replace: "settle(() => call.reply(standIn.storeReply(store)))",
      },
    ],
    scenarios: ["outages"],
  },
  {
    id: "P50",
    name: "a commit that has skipped keys while PD was down gets its timestamp",
    source: "Rutile 0.13.0",
    tier: 1,
    edits: [
      {
        file: SAFE_LOOKUPS,
        find: "timers.nowMs() < this.#noTimestampsUntilMs",
        replace: "timers.nowMs() < this.#noTimestampsUntilMs - 9999",
      },
    ],
    scenarios: ["outages"],
  },
  {
    id: "P51",
    name: "a follower gives the Python client a hint of a leader that is down",
    source: "Rutile 0.13.0",
    tier: 3,
    edits: [
      {
        file: "engine/store/admission/checks.ts",
        find: "withSafeHint(turn, call, error));",
        replace: "error);",
      },
    ],
    scenarios: ["outages"],
  },
  {
    id: "P52",
    name: "a follower refuses the timestamps of a Rust client that cannot yet reconnect",
    source: "TiKV's PD",
    tier: 3,
    edits: [
      {
        file: SAFE_LOOKUPS,
        find: "if (waitMs <= 0 || this.#ports.leads()) return false;",
        replace: "if (waitMs <= 9999) return false;",
      },
    ],
    scenarios: ["outages"],
  },
  {
    id: "P53",
    name: "a transactional Rust client gets a region whose boundary it cannot decode",
    source: "Rutile 0.13.0",
    tier: 3,
    edits: [{ file: SAFE_LOOKUPS, find: "    session.isTransactional = true;\n", replace: "" }],
    scenarios: ["outages"],
  },
  {
    id: "P54",
    name: "a member that stops lets a Rust client connect",
    source: "TiKV's PD",
    tier: 3,
    edits: [
      {
        file: SAFE_LOOKUPS,
        find: "if (this.#isStopping) return call.end(status.UNAVAILABLE, STOPPING);",
        replace: "",
      },
    ],
    scenarios: ["outages"],
  },
  {
    id: "P55",
    name: "the Python client never reaches a store for which it has kept the stand-in's address",
    source: "a protection that outlasts its cause",
    tier: 3,
    edits: [
      {
        file: STAND_IN_CALLS,
        find: "if (meant !== undefined) return ports.forward(call, meant, request);",
        replace: "",
      },
    ],
    scenarios: ["outages"],
  },
];
