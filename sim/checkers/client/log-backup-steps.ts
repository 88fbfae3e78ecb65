/**
 * Checks each segment of a log backup, when it is stored, against what the backup's streams have
 * received, and each move of its GC barrier against what is stored.
 */
import { escaped, inRange, type Key } from "../../../engine/base/bytes.ts";
import { openChain } from "../../../engine/client/backup/chain.ts";
import type { Entry } from "../../../engine/client/backup/entries.ts";
import {
  changesOf,
  commitTsOf,
  readSegment,
  type Segment,
  timestampKey,
  userKeyOf,
} from "../../../engine/client/backup/log-segment.ts";
import type { Digest, Directory } from "../../../engine/client/backup/ports.ts";
import type { Ports } from "../../../engine/client/ports.ts";
import { encodeKey } from "../../../engine/mvcc/keys.ts";
import type { PdCall } from "../../../engine/protocol/services.ts";
import { type ClientKeyspace, clientKeyspace } from "../../cluster/keyspaces.ts";
import type { World } from "../../kernel/world.ts";
import { type Delivery, isSame } from "../feed.ts";
import { checkedStream } from "../feed-streams.ts";
import { barrierScopeProblem, transactionSafePoint } from "../safe-points.ts";
import { passed, violated } from "../verdict.ts";
import { unresolvedKey } from "./resolved-ranges.ts";

/** One for each backup, across its runs. */
export class LogBackupSteps {
  readonly #world: World;
  readonly #name: string;
  readonly #directory: Directory;
  readonly #digest: Digest;
  readonly #keyspace: ClientKeyspace;
  readonly #subscriptions: Delivery[] = [];
  /** The end of the last segment. */
  #storedTs: bigint | undefined;

  constructor(world: World, name: string, directory: Directory, digest: Digest, keyspace?: string) {
    this.#world = world;
    this.#name = name;
    this.#directory = directory;
    this.#digest = digest;
    this.#keyspace = clientKeyspace(keyspace);
  }

  /** The ports that the backup must use. */
  observe(ports: Ports): Ports {
    const { transport } = ports;
    const received = { deliveries: this.#subscriptions };
    return {
      ...ports,
      transport: {
        ...transport,
        feed: (address) =>
          checkedStream(this.#world, received, this.#name, transport.feed!(address)),
        pd: (endpoint, call, options) => {
          this.#checkBarrier(call);
          return transport.pd(endpoint, call, options);
        },
      },
    };
  }

  /** Reading the segment fails if a part that it lists is not stored yet. */
  onFileStored(name: string): void {
    if (!name.endsWith(".log")) return;
    this.#problemOf(Number.parseInt(name, 10)).then(
      (problem) => this.#report(problem && `segment ${name} ${problem}`),
      (error: unknown) => this.#report(String(error)),
    );
  }

  #checkBarrier({ method, request }: PdCall): void {
    if (method !== "SetGCBarrier" || !request.barrierId.startsWith("rutile-log-")) return;
    const [stored, { id }] = [this.#storedTs, this.#keyspace];
    this.#report(barrierScopeProblem(request.keyspaceScope, id));
    // Once GC has passed the log, it goes on at a later time with a gap.
    if (stored === undefined || stored < transactionSafePoint(this.#world, id)) return;
    const problem = `the GC barrier moves to ${request.barrierTs}, and the log ends at ${stored}`;
    this.#report(request.barrierTs > stored ? problem : undefined);
  }

  async #problemOf(number: number): Promise<string | undefined> {
    const [backup] = await openChain(this.#directory, [], this.#digest);
    const segment = await readSegment(backup, number, this.#digest);
    const { from, to, gaps } = segment;
    const previous = this.#storedTs ?? backup.timestamp;
    this.#storedTs = to;
    if (from !== previous) return `begins at ${from}, and the log ended at ${previous}`;
    const { prefixed, encodedRange } = this.#keyspace;
    const stored = new Map<string, Entry>();
    for await (const chunk of changesOf(backup, segment, timestampKey(to + 1n), this.#digest))
      for (const entry of chunk)
        stored.set(`${commitTsOf(entry)}/${prefixed(userKeyOf(entry))}`, entry);
    if (gaps.some(({ start, end }) => start === backup.start && end === backup.end))
      return undefined;
    const key = unresolvedKey(this.#subscriptions, encodedRange(backup), from, to);
    if (key !== undefined)
      return `ends at ${to}, which no store has resolved for "${escaped(key)}"`;
    return this.#difference(segment, stored);
  }

  #difference({ from, to, gaps }: Segment, stored: ReadonlyMap<string, Entry>): string | undefined {
    const { prefixed, encodedRange } = this.#keyspace;
    const received = new Map(
      this.#subscriptions
        .flatMap(({ changes }) => [...changes])
        .filter(([, { commitTs }]) => commitTs > from && commitTs <= to),
    );
    for (const id of new Set([...received.keys(), ...stored.keys()])) {
      const [change, entry] = [received.get(id), stored.get(id)];
      const key = encodeKey(change?.key ?? prefixed(userKeyOf(entry!)));
      if (gaps.map(encodedRange).some(({ start, end }) => inRange(key, start, end))) continue;
      if (change === undefined || entry === undefined || !isSame(change.value, entry.value))
        return `differs from what was received in the change ${escaped(id as Key)}`;
    }
    return undefined;
  }

  #report(problem: string | undefined): void {
    const name = this.#name;
    if (problem === undefined) passed(this.#world, "log backup steps");
    else violated(this.#world, "log backup steps", `${name}: ${problem}`, { nodes: [name] });
  }
}
