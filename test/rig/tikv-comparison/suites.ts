/** All cases of the comparison. Each suite runs on a new cluster, with its own settings. */
import { coprocessorCase, queryErrors } from "./cases/coprocessor.ts";
import { Dice } from "./cases/dice.ts";
import { feedCase, feedEdges } from "./cases/feed.ts";
import { flashbackCase, flashbackEdges } from "./cases/flashback.ts";
import { keyspaceEdges, RAW_KEYS, TRANSACTIONAL_KEYS } from "./cases/keyspaces.ts";
import { lockWaits } from "./cases/lock-waits.ts";
import { pdCalls } from "./cases/pd-calls.ts";
import { pdCtlCommands } from "./cases/pd-ctl.ts";
import { noOperators, pdRoutes, storeRemoval } from "./cases/pd-http.ts";
import { rareMeetings } from "./cases/rare-meetings.ts";
import { rawEdges } from "./cases/raw-edges.ts";
import { rawCase } from "./cases/raw.ts";
import { readAhead, transactionEdges } from "./cases/transaction-edges.ts";
import { transactionCase } from "./cases/transactions.ts";
import type { Case } from "./steps.ts";
import type { Settings } from "./systems.ts";

/** Gives `count` cases for each unit of the run's size. `name` names their random choices. */
export type Generate = (name: string, count: number, draw: (dice: Dice) => Case) => Case[];

export interface Suite {
  readonly name: string;
  readonly settings: Settings;
  readonly hasRawBounds: boolean;
  /** Such a suite is not recorded, because its replay would need that program too. */
  readonly needsPdCtl?: true;
  readonly cases: (generate: Generate) => Case[];
}

export const SUITES: readonly Suite[] = [
  {
    name: "transactions",
    settings: {},
    hasRawBounds: false,
    cases: (generate) => [
      // Later cases leave locks, which would hold back the feed's resolved timestamp.
      ...generate("feed", 2, feedCase),
      feedEdges(),
      ...generate("careful", 10, (dice) => transactionCase(dice, false, { part: "transactions" })),
      ...generate("wild", 4, (dice) =>
        transactionCase(dice, true, { part: "transactions that break the protocol" }),
      ),
      ...generate("batched", 2, (dice) =>
        transactionCase(dice, false, { part: "BatchCommands", isBatched: true }),
      ),
      ...generate("coprocessor", 3, coprocessorCase),
      queryErrors(),
      ...lockWaits(),
      ...rareMeetings(),
      ...transactionEdges(),
      // Only Rutile's flashbacks raise the versions of regions, which the earlier cases compare.
      flashbackEdges(),
      ...generate("flashback", 1, flashbackCase),
      readAhead(),
    ],
  },
  {
    name: "raw",
    settings: {},
    hasRawBounds: true,
    cases: (generate) => [
      ...generate("raw", 2, (dice) => rawCase(dice, false, { part: "raw" })),
      ...generate("batched", 1, (dice) =>
        rawCase(dice, false, { part: "BatchCommands", isBatched: true }),
      ),
      ...rawEdges(false),
    ],
  },
  {
    name: "ttl",
    settings: { store: { "storage.enable-ttl": true } },
    hasRawBounds: true,
    cases: (generate) => [
      ...generate("raw", 2, (dice) => rawCase(dice, true, { part: "raw with TTLs" })),
      ...rawEdges(true),
    ],
  },
  {
    name: "keyspaces",
    settings: { store: { "storage.api-version": 2, "storage.enable-ttl": true } },
    hasRawBounds: false,
    cases: (generate) => [
      ...generate("careful", 1, (dice) =>
        transactionCase(dice, false, { part: "keyspaces", ...TRANSACTIONAL_KEYS }),
      ),
      ...generate("raw", 1, (dice) => rawCase(dice, true, { part: "keyspaces", ...RAW_KEYS })),
      ...keyspaceEdges(),
    ],
  },
  {
    name: "placement",
    settings: {},
    hasRawBounds: false,
    cases: () => [noOperators(), ...pdCalls(), ...pdRoutes(), storeRemoval()],
  },
  {
    name: "pd-ctl",
    settings: {},
    hasRawBounds: false,
    needsPdCtl: true,
    cases: () => [pdCtlCommands()],
  },
];

/** A greater size adds cases, and changes none of the others. */
export const casesOf = (suite: Suite, seed: number, size: number): Case[] =>
  suite.cases((name, count, draw) =>
    Array.from({ length: count * size }, (_, i) =>
      draw(new Dice(`${seed} ${suite.name} ${name} ${i}`)),
    ),
  );
