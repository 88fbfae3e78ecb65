/**
 * Distance between hosts, for kernels without netem. Each zone is one host, whose nodes advertise
 * an address of this process. It forwards their connections, and delays the bytes between zones.
 * TCP's handshakes and acknowledgements are not delayed.
 */
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import type { Network } from "../namespaces/network.ts";

export class Relay {
  /** Between any two zones. */
  roundTripMs = 0;
  /** The zone of the connections that this process opens from now on. */
  clientZone = "";
  readonly #network: Network;
  readonly #advertised = new Map<string, string>();
  #nextStep: Promise<void> | undefined;

  constructor(network: Network) {
    this.#network = network;
  }

  /** Creates the zone's host, and forwards its `ports`. */
  async add(zone: string, ports: readonly number[]): Promise<void> {
    this.#network.add(zone);
    this.#advertised.set(zone, this.#network.addOwnAddress());
    for (const port of ports) {
      const server = createServer({ noDelay: true }, (from) => this.#accept(from, zone, port));
      await once(server.listen(port, this.addressOf(zone)), "listening");
    }
  }

  /** Where others reach the zone. */
  addressOf(zone: string): string {
    return this.#advertised.get(zone)!;
  }

  /**
   * Holds all bytes between zones while `operation` runs, and delivers them in a step every
   * `stepMs`. A round trip takes two steps, and more only if a node is slower than a step. So the
   * result is never below the number of round trips that the operation has waited for.
   */
  async countRoundTrips(operation: () => Promise<unknown>, stepMs: number): Promise<number> {
    let steps = 0;
    this.#nextStep = sleep(stepMs);
    const done = operation().then(() => true);
    while ((await Promise.race([done, this.#nextStep])) !== true) {
      steps += 1;
      this.#nextStep = sleep(stepMs);
    }
    this.#nextStep = undefined;
    return Math.floor(steps / 2);
  }

  /** Drops every packet that enters or leaves the zone. Returns the function that ends this. */
  isolate(zone: string): () => void {
    const [host, advertised] = [this.#network.addressOf(zone), this.addressOf(zone)];
    return drop([
      `input ip saddr != ${host} ip daddr ${advertised}`,
      `input ip saddr ${host} ip daddr != ${advertised}`,
    ]);
  }

  /** Drops every packet between the two zones, also those of their clients. */
  cut(one: string, other: string): () => void {
    const between = (zone: string, peer: string): string[] => {
      const [host, advertised] = [this.#network.addressOf(zone), this.addressOf(peer)];
      return [
        `input ip saddr ${host} ip daddr ${advertised}`,
        `output ip saddr ${advertised} ip daddr ${host}`,
      ];
    };
    return drop([...between(one, other), ...between(other, one)]);
  }

  #accept(from: Socket, target: string, port: number): void {
    const isSource = (zone: string): boolean =>
      this.#network.addressOf(zone) === from.remoteAddress;
    const source = [...this.#advertised.keys()].find(isSource) ?? this.clientZone;
    const localAddress = this.addressOf(source);
    const to = connect({ host: target, port, localAddress, noDelay: true });
    const crossing = (): Promise<void> | undefined =>
      source === target ? undefined : (this.#nextStep ?? this.#delay());
    forward(from, to, crossing);
    forward(to, from, crossing);
  }

  async #delay(): Promise<void> {
    const dueMs = performance.now() + this.roundTripMs / 2;
    // A timer can fire up to a millisecond early.
    while (performance.now() < dueMs) await sleep(Math.max(0, dueMs - performance.now()));
  }
}

/** Each rule has a chain and a condition. Returns the function that removes them. */
function drop(rules: readonly string[]): () => void {
  const commands = [
    "add table ip zones",
    "add chain ip zones input { type filter hook input priority 0; }",
    "add chain ip zones output { type filter hook output priority 0; }",
    ...rules.map((rule) => `add rule ip zones ${rule} drop`),
  ];
  execFileSync("nft", [commands.join("; ")]);
  return () => void execFileSync("nft", ["delete table ip zones"]);
}

/** `crossing` resolves when what has arrived now may be delivered. */
function forward(from: Socket, to: Socket, crossing: () => Promise<void> | undefined): void {
  let previous: Promise<unknown> | undefined;
  const later = (deliver: () => void): void => {
    previous = Promise.all([previous, crossing()]).then(deliver);
  };
  from.on("data", (bytes: Buffer) => later(() => to.write(bytes)));
  from.on("close", () => later(() => to.end()));
  from.on("error", () => from.destroy());
}
