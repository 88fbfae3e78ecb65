// A job queue. Names are unique, and at most one job of each customer runs at a time.
import { ClientError, codecs, type RetryOptions, subspace } from "rutile/client";
import type { Transaction, TxnClient } from "rutile/client";

export interface NewJob {
  readonly name: string;
  readonly customer: string;
  readonly kind: string;
}

export interface Job extends NewJob {
  readonly id: number;
  readonly state: "ready" | "running" | "done";
}

const jobs = subspace("jobs", { key: ["integer"], value: codecs.json<Job>() });
const lastId = subspace("lastId", { key: ["string"], value: codecs.json<number>() });
/** The unique constraint: from a name to an id. */
const byName = subspace("byName", { key: ["string"], value: codecs.json<number>() });
/** The index: from state, kind and id to the customer. */
const byState = subspace("byState", { key: ["string", "string", "integer"], value: codecs.text });

async function save(t: Transaction, job: Job, before?: Job): Promise<Job> {
  if (before) await byState.delete(t, [before.state, before.kind, before.id]);
  await byState.put(t, [job.state, job.kind, job.id], job.customer);
  await jobs.put(t, [job.id], job);
  return job;
}

export class Queue {
  constructor(
    private readonly client: TxnClient,
    private readonly options: RetryOptions = { isolation: "serializable" },
  ) {}

  /** False if the name is taken. So it is safe to call again after an `undetermined` error. */
  async add(job: NewJob): Promise<boolean> {
    try {
      await this.client.transaction(async (t) => {
        const id = ((await lastId.get(t, ["jobs"])) ?? 0) + 1;
        await lastId.put(t, ["jobs"], id);
        await byName.insert(t, [job.name], id);
        await save(t, { ...job, id, state: "ready" });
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
      for await (const { value } of byState.scan(t, { prefix: ["running"] })) busy.add(value);
      for await (const { key, value } of byState.scan(t, { prefix: ["ready", kind] })) {
        const job = busy.has(value) ? undefined : await jobs.get(t, [key[2]]);
        if (job) return save(t, { ...job, state: "running" }, job);
      }
      return undefined;
    }, this.options);
  }

  async finish(id: number): Promise<void> {
    await this.client.transaction(async (t) => {
      const job = await jobs.get(t, [id]);
      if (job?.state === "running") await save(t, { ...job, state: "done" }, job);
    }, this.options);
  }

  /** By kind, and oldest first. */
  list(state: Job["state"]): Promise<Job[]> {
    return this.client.transaction(async (t) => {
      const found: Job[] = [];
      for await (const { key } of byState.scan(t, { prefix: [state] }))
        found.push((await jobs.get(t, [key[2]]))!);
      return found;
    });
  }
}
