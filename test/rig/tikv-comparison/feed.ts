/** One subscription of the change feed, whose rows a case takes step by step. */
import { Key } from "../../../engine/base/bytes.ts";
import { encodeBound } from "../../../engine/mvcc/keys.ts";
import {
  CHANGE_DATA_SERVICE,
  ChangeDataEvent,
  ChangeDataRequest,
  Error as FeedError,
  Event_Row,
} from "../../../engine/protocol/gen/cdcpb.ts";
import type { ClientStream } from "../../../runtime/grpc/client.ts";
import { eventually } from "../runtime/eventually.ts";
import { type Connection, type Route, STREAM_OPTIONS } from "./connection.ts";
import { messageFrom, writtenFrom } from "./messages.ts";
import type { JsonObject, Written } from "./steps.ts";
import { writtenStatus } from "./store-calls.ts";
import type { Symbols } from "./symbols.ts";

export class Feed {
  readonly #symbols: Symbols;
  readonly #stream: ClientStream<ChangeDataRequest>;
  #rows: JsonObject[] = [];
  #resolvedTs = 0n;
  #end: JsonObject | undefined;

  constructor(
    connection: Connection,
    symbols: Symbols,
    { region }: Route,
    written: Written<ChangeDataRequest>,
  ) {
    this.#symbols = symbols;
    this.#stream = connection.store.stream(
      CHANGE_DATA_SERVICE.methods.EventFeed,
      {
        message: (event) => this.#receive(event),
        ended: (status) => void (this.#end ??= writtenStatus(status)),
      },
      STREAM_OPTIONS,
    );
    const header = { clusterId: String(connection.header.clusterId), ticdcVersion: "8.5.0" };
    const route = { regionId: region.id, regionEpoch: region.regionEpoch };
    const request = messageFrom(
      ChangeDataRequest,
      { header, requestId: 1, ...route, ...written },
      symbols,
    );
    const [startKey, endKey] = [
      encodeBound(Key(request.startKey)),
      encodeBound(Key(request.endKey)),
    ];
    this.#stream.send({ ...request, startKey, endKey });
  }

  /**
   * The rows of the incremental scan, in which a key's lock may come before or after its versions.
   */
  async firstRows(): Promise<JsonObject> {
    await this.#until(() => this.#rows.some(({ type }) => type === "INITIALIZED"));
    this.#rows.sort((a, b) => Number(a["type"] === "PREWRITE") - Number(b["type"] === "PREWRITE"));
    return this.#take();
  }

  /** Without a key or a timestamp, this waits for the end of the subscription. */
  async nextRows(
    untilKey: string | undefined,
    untilResolved: string | undefined,
  ): Promise<JsonObject> {
    await this.#until(() =>
      untilResolved === undefined
        ? this.#rows.some(({ type, key }) => type === "COMMIT" && key === untilKey)
        : this.#resolvedTs >= this.#symbols.numberOf(untilResolved),
    );
    return this.#take();
  }

  close(): void {
    this.#stream.cancel();
  }

  #until(isComplete: () => boolean): Promise<void> {
    return eventually("the feed's rows", () => this.#end !== undefined || isComplete());
  }

  /** The feed orders only the rows of one key, so the keys are sorted. */
  #take(): JsonObject {
    const rows = Object.groupBy(this.#rows, ({ key = "" }) => key as string);
    this.#rows = [];
    return {
      rows: Object.keys(rows)
        .sort()
        .flatMap((key) => rows[key]!),
      ...this.#end,
    };
  }

  #receive({ events, resolvedTs }: ChangeDataEvent): void {
    if (resolvedTs !== undefined) this.#resolvedTs = resolvedTs.ts;
    for (const { event } of events) {
      if (event?.case === "error")
        this.#end ??= { error: writtenFrom(FeedError, event.value, this.#symbols) };
      if (event?.case !== "entries") continue;
      for (const row of event.value.entries)
        this.#rows.push(writtenFrom(Event_Row, row, this.#symbols));
    }
  }
}
