/** All that the relays have learned about the program from its requests. */
import { Housekeeping } from "../../tidb/housekeeping.ts";
import { type ReadTable, Tables } from "../../tidb/tables.ts";
import { Defects } from "../defects.ts";
import { Activity } from "./activity.ts";
import { OwnCalls } from "./own-calls.ts";
import { Overlaps } from "./overlaps.ts";
import { Retries } from "./retries.ts";
import { Tallies } from "./tallies.ts";
import { type Position, type Target, Targets } from "./targets.ts";
import { Transactions } from "./transactions.ts";

export class Traffic {
  readonly transactions: Transactions = new Transactions();
  readonly tables: Tables;
  readonly targets: Targets;
  readonly housekeeping: Housekeeping;
  readonly retries: Retries = new Retries();
  readonly overlaps: Overlaps = new Overlaps();
  readonly tallies: Tallies = new Tallies();
  readonly defects: Defects = new Defects();
  readonly ownCalls: OwnCalls = new OwnCalls();
  readonly activity: Activity = new Activity();
  /** The calls of the program and their repeats, since the faults have begun. */
  calls = 0;
  /** Whether the program or its setup has made a transaction. */
  hasTransactions = false;

  constructor(readTable: ReadTable) {
    this.tables = new Tables(readTable);
    this.targets = new Targets(this.transactions, this.tables);
    this.housekeeping = new Housekeeping(this.tables);
  }

  /** Counts a new request of the program, which `overlaps.end` must follow. Else undefined. */
  begin(target: Target): Position | undefined {
    this.tallies.noteIfImmune(target);
    const position = this.targets.count(target);
    if (position === undefined) return undefined;
    this.overlaps.begin(target);
    this.tallies.noteRequest(target);
    return position;
  }
}
