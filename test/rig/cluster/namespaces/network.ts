/** Named hosts on a bridge, each a network namespace. The calling script reaches all of them. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { type ServerProcess, startProcess } from "../../../../bench/cluster/processes.ts";

const CLI = fileURLToPath(new URL("../../../../cli/main.js", import.meta.url));
const SUBNET = "10.77.0";

const ip = (line: string, input = ""): string =>
  execFileSync("ip", line.split(" "), { encoding: "utf8", input });

export class Network {
  readonly #directory: string;
  readonly #addresses = new Map<string, string>();
  #last = 1;

  constructor(directory: string) {
    assert.ok(
      process.pid === 1 && Object.keys(networkInterfaces()).length === 0,
      "this script must be started by runIsolated",
    );
    this.#directory = directory;
    execFileSync("mount", ["-t", "tmpfs", "tmpfs", "/run"]);
    this.#writeHosts();
    writeFileSync(join(directory, "nsswitch.conf"), "hosts: files\n");
    for (const file of ["hosts", "nsswitch.conf"]) {
      execFileSync("mount", ["--bind", join(directory, file), `/etc/${file}`]);
    }
    ip("link set lo up");
    // A bridge without its own MAC address changes it when ports come and go.
    ip("link add switch0 address 02:00:00:00:00:01 up type bridge");
    ip(`address add ${SUBNET}.1/24 dev switch0`);
  }

  /** Creates the host, at a new address, unless it exists. */
  add(host: string): void {
    if (this.#addresses.has(host)) return;
    const number = ++this.#last;
    ip(`netns add ${host}`);
    ip(`link add port${number} master switch0 up type veth peer name eth0 netns ${host}`);
    ip(
      `-n ${host} -batch -`,
      `address add ${SUBNET}.${number}/24 dev eth0\nlink set eth0 up\nlink set lo up\n`,
    );
    this.#addresses.set(host, `${SUBNET}.${number}`);
    this.#writeHosts();
  }

  addressOf(host: string): string {
    return this.#addresses.get(host) ?? assert.fail(`there is no host ${host}`);
  }

  /** Gives the calling script another address, at which all hosts reach it. */
  addOwnAddress(): string {
    const address = `${SUBNET}.${++this.#last}`;
    ip(`address add ${address}/24 dev switch0`);
    return address;
  }

  /** Disconnects the host without closing its connections, and removes its name. */
  remove(host: string): void {
    ip(`-n ${host} link delete eth0`);
    ip(`netns delete ${host}`);
    this.#addresses.delete(host);
    this.#writeHosts();
  }

  /** Starts `rutile ...args` on the host. */
  start(
    host: string,
    args: readonly string[],
    env: Readonly<Record<string, string>> = {},
  ): ServerProcess {
    this.add(host);
    const name = `${host}-${args[0]}`;
    return startProcess({
      name,
      file: "ip",
      args: ["netns", "exec", host, process.execPath, CLI, ...args],
      env,
      log: join(this.#directory, `${name}.log`),
    });
  }

  /** The processes of the host: its node, and those that the node has started. */
  pids(host: string): number[] {
    return ip(`netns pids ${host}`).split("\n").filter(Boolean).map(Number);
  }

  /** Drops the packets from `sources` to `targets`, until `heal`. */
  drop(sources: readonly string[], targets: readonly string[]): void {
    const addresses = sources.map((host) => this.#addresses.get(host)).join(", ");
    const file = join(this.#directory, "rules.nft");
    writeFileSync(
      file,
      `add table ip faults
       add chain ip faults input { type filter hook input priority 0; }
       add rule ip faults input ip saddr { ${addresses} } counter drop\n`,
    );
    for (const host of targets) execFileSync("ip", ["netns", "exec", host, "nft", "-f", file]);
  }

  /** Returns how many packets were dropped. */
  heal(): number {
    let dropped = 0;
    for (const host of this.#addresses.keys()) {
      const rules = ip(`netns exec ${host} nft list ruleset`);
      for (const [, packets] of rules.matchAll(/packets (\d+)/g)) dropped += Number(packets);
      if (rules !== "") ip(`netns exec ${host} nft flush ruleset`);
    }
    return dropped;
  }

  #writeHosts(): void {
    const lines = Array.from(this.#addresses, ([host, address]) => `${address} ${host}\n`);
    writeFileSync(join(this.#directory, "hosts"), `127.0.0.1 localhost\n${lines.join("")}`);
  }
}
