/** abstract-level's interface on the transactional client, so that its published suite can run. */
import { AbstractIterator, AbstractLevel, AbstractSnapshot } from "abstract-level";
import type { RangeOptions, Snapshot, TxnClient } from "../../../client/index.ts";

interface Reading {
  readonly snapshot?: LevelSnapshot;
}

interface Range extends Reading, Partial<Record<"gt" | "gte" | "lt" | "lte", Uint8Array>> {
  readonly reverse: boolean;
  /** Negative for no limit. */
  readonly limit: number;
  readonly keys?: boolean;
  readonly values?: boolean;
}

type Write =
  | { readonly type: "put"; readonly key: Uint8Array; readonly value: Uint8Array }
  | { readonly type: "del"; readonly key: Uint8Array };

const SUPPORTS = { encodings: { view: true }, has: true, seek: true, explicitSnapshots: true };
/** Small, so that most scans have several pages. */
const PAGE_SIZE = 7;

const successor = (key: Uint8Array): Uint8Array => Buffer.concat([key, Buffer.of(0)]);

class LevelSnapshot extends AbstractSnapshot {
  declare taken: Promise<Snapshot>;
}

/** Databases can share one client, because each has its own prefix. */
export class RutileLevel extends AbstractLevel<Uint8Array> {
  readonly #client: TxnClient;
  readonly #prefix: Buffer;
  /** Level takes snapshots synchronously, so a later write waits until they have a timestamp. */
  #snapshots: Promise<unknown> = Promise.resolve();

  constructor(client: TxnClient, prefix: string, options?: object) {
    super(SUPPORTS, options);
    this.#client = client;
    this.#prefix = Buffer.from(prefix);
  }

  async _get(key: Uint8Array, options: Reading): Promise<Uint8Array | undefined> {
    return (await this.#snapshotOf(options)).get(this.#key(key));
  }

  async _getMany(keys: Uint8Array[], options: Reading): Promise<(Uint8Array | undefined)[]> {
    const wanted = keys.map((key) => this.#key(key));
    const found = await (await this.#snapshotOf(options)).batchGet(wanted);
    return wanted.map((key) => found.find((pair) => key.equals(pair.key))?.value);
  }

  async _has(key: Uint8Array, options: Reading): Promise<boolean> {
    return (await this._get(key, options)) !== undefined;
  }

  async _hasMany(keys: Uint8Array[], options: Reading): Promise<boolean[]> {
    return (await this._getMany(keys, options)).map((value) => value !== undefined);
  }

  _put(key: Uint8Array, value: Uint8Array): Promise<void> {
    return this._batch([{ type: "put", key, value }]);
  }

  _del(key: Uint8Array): Promise<void> {
    return this._batch([{ type: "del", key }]);
  }

  async _batch(writes: readonly Write[]): Promise<void> {
    await this.#snapshots;
    await this.#client.transaction(async (t) => {
      for (const write of writes) {
        const key = this.#key(write.key);
        await (write.type === "put" ? t.put(key, write.value) : t.delete(key));
      }
    });
  }

  async _clear(range: Range): Promise<void> {
    const options = { ...this.#bounds(range), limit: range.limit < 0 ? undefined : range.limit };
    const writes: Write[] = [];
    for await (const [key] of this.#scan(this.#snapshotOf(range), options))
      writes.push({ type: "del", key });
    await this._batch(writes);
  }

  _snapshot(options: object): LevelSnapshot {
    const snapshot = Reflect.construct(LevelSnapshot, [options]) as LevelSnapshot;
    return Object.assign(snapshot, { taken: this.#snapshotOf({}) });
  }

  _iterator(range: Range): object {
    const [snapshot, bounds] = [this.#snapshotOf(range), this.#bounds(range)];
    let entries: AsyncGenerator<Uint8Array[]> | undefined = this.#scan(snapshot, bounds);
    const _next = async (): Promise<unknown> => {
      const next = await entries?.next();
      if (next === undefined || next.done) return undefined;
      return [range.keys ? next.value[0] : undefined, range.values ? next.value[1] : undefined];
    };
    // Level ends an iterator whose target is outside its range.
    const _seek = (target: Uint8Array): void => {
      const [key, { start, end }] = [this.#key(target), bounds];
      const isOutside = (start && key.compare(start) < 0) || (end && key.compare(end) >= 0);
      const rest = range.reverse ? { end: successor(key) } : { start: key };
      entries = isOutside ? undefined : this.#scan(snapshot, { ...bounds, ...rest });
    };
    const iterator = Reflect.construct(AbstractIterator, [this, range]) as object;
    return Object.assign(iterator, { _next, _seek });
  }

  async *#scan(
    snapshot: Promise<Snapshot>,
    range: RangeOptions & { start: Buffer | undefined; end: Uint8Array | undefined },
  ): AsyncGenerator<[Uint8Array, Uint8Array]> {
    // Level takes an inverted range for an empty one, and Rutile for a mistake.
    const { start, end } = range;
    if (start && end && start.compare(end) > 0) return;
    const options = { ...range, prefix: this.#prefix, pageSize: PAGE_SIZE };
    for await (const { key, value } of (await snapshot).scan(options))
      yield [key.subarray(this.#prefix.length), value];
  }

  #bounds({ gt, gte, lt, lte, reverse }: Range) {
    const [start, end] = [gte ?? (gt && successor(gt)), lte ? successor(lte) : lt];
    return { start: start && this.#key(start), end: end && this.#key(end), reverse };
  }

  #snapshotOf({ snapshot }: Reading): Promise<Snapshot> {
    const taken = snapshot?.taken ?? this.#client.snapshot();
    this.#snapshots = this.#snapshots.then(() => taken);
    return taken;
  }

  #key(key: Uint8Array): Buffer {
    return Buffer.concat([this.#prefix, key]);
  }
}
