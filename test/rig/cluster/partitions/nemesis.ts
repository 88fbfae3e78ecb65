/** The faults of the partition test. Clients are never cut off, so they reach deposed leaders. */
import assert from "node:assert/strict";
import { waitFor } from "../../../../bench/cluster/processes.ts";
import { HOSTS, STORES, type TlsCluster } from "./cluster.ts";

export interface Leaders {
  readonly store: string;
  readonly member: string;
}

export interface Fault {
  readonly name: string;
  /** Whether clients must make progress while it lasts. */
  readonly isTolerated: boolean;
  /** Returns the function that ends it. */
  inject(leaders: Leaders): (() => void) | Promise<() => void>;
}

const others = (hosts: readonly string[], all = HOSTS): readonly string[] =>
  all.filter((host) => !hosts.includes(host));

export function faultsOf(cluster: TlsCluster): readonly Fault[] {
  const { network, processes } = cluster;
  const heal = (): void => assert.ok(network.heal() > 0, "the partition dropped no packet");
  const partition = (side: readonly string[], rest = others(side)): (() => void) => {
    network.drop(side, rest);
    network.drop(rest, side);
    return heal;
  };
  const kill = async (hosts: readonly string[]): Promise<() => void> => {
    await Promise.all(hosts.map((host) => processes.get(host)!.kill()));
    await waitFor("the children of the killed nodes have ended", 120_000, () =>
      Promise.resolve(hosts.every((host) => network.pids(host).length === 0)),
    );
    return () => hosts.forEach((host) => cluster.start(host));
  };
  const signal = ({ store, member }: Leaders, name: NodeJS.Signals): void => {
    for (const pid of [store, member].flatMap((host) => network.pids(host)))
      process.kill(pid, name);
  };
  return [
    {
      name: "isolate a region leader",
      isTolerated: true,
      inject: ({ store }) => partition([store]),
    },
    {
      name: "partition both leaders from the majority",
      isTolerated: true,
      inject: ({ store, member }) => partition([store, member]),
    },
    {
      name: "drop the packets to a region leader",
      isTolerated: true,
      inject({ store }) {
        network.drop(others([store]), [store]);
        return heal;
      },
    },
    {
      name: "cut a region leader from one follower",
      isTolerated: true,
      inject: ({ store }) => partition([store], others([store], STORES).slice(1)),
    },
    {
      name: "pause both leaders",
      isTolerated: true,
      inject(leaders) {
        signal(leaders, "SIGSTOP");
        return () => signal(leaders, "SIGCONT");
      },
    },
    {
      name: "kill both leaders",
      isTolerated: true,
      inject: ({ store, member }) => kill([store, member]),
    },
    { name: "kill all nodes", isTolerated: false, inject: () => kill(HOSTS) },
  ];
}
