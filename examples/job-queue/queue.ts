// A job queue. Names are unique, and at most one job of each customer runs at a time.
import { ClientError, codecs, collection, type RetryOptions, subspace } from "rutile/client";
import type { TxnClient } from "rutile/client";

export interface NewJob {
  readonly name: string;
  readonly customer: string;
  readonly kind: string;
}

export interface Job extends NewJob {
  readonly id: number;
  readonly state: "ready" | "running" | "done";
}

const jobs = collection("jobs", {
  key: ["integer"],
  value: codecs.json<Job>(),
  indexes: {
    byName: { key: ["string"], of: (job) => [job.name], unique: true },
    byState: { key: ["string", "string"], of: (job) => [job.state, job.kind] },
  },
});
const { byState } = jobs.indexes;
const lastId = subspace("lastId", { key: ["string"], value: codecs.json<number>() });

export class Queue {
  constructor(
    private readonly client: TxnClient,
    private readonly options: RetryOptions = {},
  ) {}

  /** False if the name is taken. So it is safe to call again after an `undetermined` error. */
  async add(job: NewJob): Promise<boolean> {
    try {
      await this.client.transaction(async (t) => {
        const id = ((await lastId.get(t, ["jobs"])) ?? 0) + 1;
        await lastId.put(t, ["jobs"], id);
        await jobs.insert(t, [id], { ...job, id, state: "ready" });
      }, this.options);
      return true;
    } catch (error) {
      if (error instanceof ClientError && error.reason === "exists") return false;
      throw error;
    }
  }

  /**
   * Starts the oldest job of this kind whose customer has none running. Two workers that start
   * different jobs write no common key, so snapshot isolation would let both commit: write skew.
   */
  claim(kind: string): Promise<Job | undefined> {
    return this.client.transaction(async (t) => {
      const busy = new Set<string>();
      for await (const { value } of byState.scan(t, { prefix: ["running"] }))
        busy.add(value.customer);
      for await (const { key, value } of byState.scan(t, { prefix: ["ready", kind] })) {
        if (busy.has(value.customer)) continue;
        const job: Job = { ...value, state: "running" };
        await jobs.put(t, key, job);
        return job;
      }
      return undefined;
    }, this.options);
  }

  async finish(id: number): Promise<void> {
    await this.client.transaction(async (t) => {
      const job = await jobs.get(t, [id]);
      if (job?.state === "running") await jobs.put(t, [id], { ...job, state: "done" });
    }, this.options);
  }

  /** By kind, and oldest first. */
  async list(state: Job["state"]): Promise<Job[]> {
    const found: Job[] = [];
    for await (const { value } of byState.scan(this.client, { prefix: [state] })) found.push(value);
    return found;
  }
}
