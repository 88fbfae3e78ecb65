/**
 * Checks each segment of a log backup, when it is stored, against the version archive and what the
 * backup's streams have resolved, and each move of its GC barrier against what is stored.
 */
import { escaped, inRange } from "../../../engine/base/bytes.ts";
import { openChain } from "../../../backup/core/chain.ts";
import {
  changesOf,
  commitTsOf,
  readSegment,
  timestampKey,
  userKeyOf,
} from "../../../backup/core/log-segment.ts";
import type { Digest, Directory } from "../../../backup/core/ports.ts";
import type { Ports } from "../../../client/core/ports.ts";
import { encodeKey } from "../../../engine/mvcc/keys.ts";
import type { PdCall } from "../../../engine/protocol/services.ts";
import { type ClientKeyspace, clientKeyspace } from "../../cluster/keyspaces.ts";
import type { World } from "../../kernel/world.ts";
import { Delivery } from "../feed.ts";
import { subscriptionsOf } from "../feed-streams.ts";
import { barrierScopeProblem, transactionSafePoint, withPdListener } from "../safe-points.ts";
import { passed, violated } from "../verdict.ts";
import { unresolvedKey } from "./resolved-ranges.ts";

/** One for each backup, across its runs. */
export class LogBackupSteps {
  readonly #world: World;
  readonly #name: string;
  readonly #directory: Directory;
  readonly #digest: Digest;
  readonly #keyspace: ClientKeyspace;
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
    return withPdListener(ports, (call) => this.#checkBarrier(call));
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
    const range = encodedRange(backup);
    const delivery = new Delivery(this.#world, this.#name, "", range, from);
    for await (const chunk of changesOf(backup, segment, timestampKey(to + 1n), this.#digest)) {
      for (const entry of chunk) {
        const key = prefixed(userKeyOf(entry));
        // The scan that closes a gap is stored as changes.
        if (gaps.map(encodedRange).some(({ start, end }) => inRange(encodeKey(key), start, end)))
          continue;
        const change = { key, value: entry.value, expiresAtMs: entry.expiresAt ?? 0 };
        const problem = delivery.deliver(commitTsOf(entry), change);
        if (problem !== undefined) return problem[1];
      }
    }
    if (gaps.some(({ start, end }) => start === backup.start && end === backup.end))
      return undefined;
    const key = unresolvedKey(subscriptionsOf(this.#world, this.#name), range, from, to);
    if (key !== undefined)
      return `ends at ${to}, which no store has resolved for "${escaped(key)}"`;
    return delivery.advance(to, gaps.map(encodedRange))?.[1];
  }

  #report(problem: string | undefined): void {
    const name = this.#name;
    if (problem === undefined) passed(this.#world, "log backup steps");
    else violated(this.#world, "log backup steps", `${name}: ${problem}`, { nodes: [name] });
  }
}
