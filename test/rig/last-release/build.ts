/** One build as the programs use it: its libraries, its commands and a cluster of its nodes. */
import { mkdirSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { type ModuleName, moduleOf } from "../../../bench/released.ts";
import type * as Commander from "commander";
import type { Arbitrary } from "fast-check";
import type * as Backup from "../../../cli/backup/command.ts";
import type * as Ctl from "../../../cli/ctl/commands/all.ts";
import { type Cluster, startCluster } from "../../../bench/cluster/rutile.ts";
import type * as Client from "../../../client/index.ts";
import type * as Embedded from "../../../embedded/index.ts";
import { type Ended, runInProcess } from "../cli/ctl-command.ts";
import type { Observation } from "./transcript.ts";

export interface Case {
  /** Its values depend only on the seed and on the name of the case. */
  readonly draw: <T>(arbitrary: Arbitrary<T>) => T;
  readonly observed: Observation[];
}

/** `begin` starts a case. The number of generated cases is proportional to `size`. */
export type Program = (build: Build, begin: (name: string) => Case, size: number) => Promise<void>;

const USAGE_STATUS = 2;
/** No store is short of space, whatever the host's disk holds. */
const STORE_CONFIG = '[raftstore]\ncapacity = "1GiB"\n';

export class Build {
  readonly cli: string;
  /** The directory for the files of this run. */
  readonly directory: string;
  #cluster: Cluster | undefined;

  constructor(cli: string, directory: string) {
    [this.cli, this.directory] = [cli, directory];
  }

  client(): Promise<typeof Client> {
    return this.#load("client");
  }

  embedded(): Promise<typeof Embedded> {
    return this.#load("embedded");
  }

  /** All programs share it. It has one placement member, one store and two that are not started. */
  async cluster(): Promise<Cluster> {
    const directory = join(this.directory, "cluster");
    mkdirSync(directory, { recursive: true });
    const plan = { directory, firstCli: this.cli, storeConfig: STORE_CONFIG };
    return (this.#cluster ??= await startCluster({ ...plan, pds: 1, stores: 1, spareStores: 2 }));
  }

  /** Runs `rutile ctl`, `backup` or `restore` on the cluster, with `--json`. */
  async command(args: readonly string[]): Promise<Ended> {
    const { Command, CommanderError } = createRequire(this.cli)("commander") as typeof Commander;
    const { addCtl } = await this.#load<typeof Ctl>("ctl");
    const { addBackup, addRestore } = await this.#load<typeof Backup>("backup");
    const program = new Command("rutile").exitOverride();
    for (const add of [addCtl, addBackup, addRestore]) add(program);
    const flags = [`--pd=${(await this.cluster()).endpoints}`, "--timeout=60s", "--json"];
    return runInProcess(program, [...args, ...flags]).catch((error: unknown) => {
      if (!(error instanceof CommanderError)) throw error;
      return { status: USAGE_STATUS, stdout: "", output: error.message };
    });
  }

  async stop(): Promise<void> {
    const { pds = [], stores = [] } = this.#cluster ?? {};
    await Promise.all([...pds, ...stores].map((node) => node.kill()));
  }

  #load<Module>(name: ModuleName): Promise<Module> {
    return import(moduleOf(this.cli, name).href) as Promise<Module>;
  }
}
