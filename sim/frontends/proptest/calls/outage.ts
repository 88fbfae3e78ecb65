/**
 * Cuts one process off from all servers until its call has failed. A shorter outage would only make
 * the client library send the request again.
 */
import { narrateNow } from "../../../base/trace/trace.ts";
import { isGone } from "../../../cluster/targets.ts";
import type { Client, World } from "../../../kernel/world.ts";
import { cut, mend } from "../../../network/network.ts";
import type { Link } from "../../../network/topology.ts";
import { callFaults } from "./call-faults.ts";
import type { AimedFault } from "./choices.ts";

/** A call of the client library that is in progress. */
export interface OpenCall {
  readonly operation: string;
}

/** The client library's longest pause before it tries again. */
const BACKOFF_US = 3_000_000;

export class Outage {
  isOver = false;
  readonly end: () => void;
  /** The calls that must end first, because one of them has sent the request. */
  readonly #awaited: Set<OpenCall>;
  #failuresLeft: number;
  #lastError: unknown;

  constructor(
    world: World,
    client: Client,
    { lastsUs, strike }: AimedFault,
    open: ReadonlySet<OpenCall>,
    onEnd?: () => void,
  ) {
    const faults = callFaults(world);
    const { waits } = faults;
    this.#awaited = new Set([...open].filter(({ operation }) => operation !== "transaction"));
    this.#failuresLeft = strike.until === "failures" ? 2 : 1;
    const links = world.servers.flatMap(({ node }): Link[] => [
      [client.node, node],
      [node, client.node],
    ]);
    cut(world.network, links);
    this.end = waits.begin(lastsUs, () => {
      this.isOver = true;
      mend(world.network, links);
      if (!isGone(world, client)) narrateNow(world, "client", `${client.name} is connected again`);
      faults.noteChange();
      waits.beginBackoff(BACKOFF_US);
      onEnd?.();
    }).end;
  }

  /** `error` is undefined if the call has succeeded. Nested calls fail with the same error. */
  noteEnd(call: OpenCall, error: unknown): void {
    this.#awaited.delete(call);
    if (error !== undefined && error !== this.#lastError) this.#failuresLeft -= 1;
    this.#lastError = error;
    if (this.#awaited.size === 0 && this.#failuresLeft <= 0) this.end();
  }
}
