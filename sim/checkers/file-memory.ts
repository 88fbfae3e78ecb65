/** The files of backups and restores stay within a store's memory for them, and get it in order. */
import type { HeldFile } from "../../backup/core/br/file-admission.ts";
import type { World } from "../kernel/world.ts";
import { checkName, passed, violated } from "./verdict.ts";

const CHECK = checkName("file memory");

/** As docs/reference/limits.md gives it: two copies, of at least 1 MiB each. */
const countedBytes = ({ bytes }: HeldFile): number => 2 * Math.max(bytes, 1 << 20);

export interface FileRequest extends HeldFile {
  readonly arrivedUs: number;
  /** When the first of its refused attempts arrived, or else this one. */
  readonly firstUs: number;
}

/** Watches the admission of one store. Only requests that meet others count as evaluations. */
export class FileMemoryChecker {
  readonly #world: World;
  readonly #address: string;
  readonly #limitBytes: number;
  readonly #waiting = new Set<FileRequest>();
  readonly #held = new Set<FileRequest>();
  readonly #refused = new Map<number, FileRequest>();
  #releasedUs = -1;

  constructor(world: World, address: string, limitBytes: number) {
    this.#world = world;
    this.#address = address;
    this.#limitBytes = limitBytes;
  }

  arrived(file: HeldFile): FileRequest {
    const arrivedUs = this.#world.timeUs;
    const firstUs = this.#refused.get(file.id)?.firstUs ?? arrivedUs;
    const request = { ...file, arrivedUs, firstUs };
    this.#refused.delete(file.id);
    this.#waiting.add(request);
    return request;
  }

  admitted(request: FileRequest): void {
    const { timeUs } = this.#world;
    this.#waiting.delete(request);
    this.#held.add(request);
    const bytes = [...this.#held].reduce((sum, file) => sum + countedBytes(file), 0);
    const isPassedOver = ({ arrivedUs, firstUs }: FileRequest): boolean =>
      arrivedUs < timeUs && firstUs < request.firstUs;
    if (this.#held.size > 1 && bytes > this.#limitBytes)
      this.#fail(`holds files of ${bytes} bytes; its limit is ${this.#limitBytes}`);
    else if ([...this.#waiting].some(isPassedOver))
      this.#fail("admits a file before one that has waited longer");
    else if (this.#held.size > 1 || request.firstUs < timeUs) passed(this.#world, CHECK);
  }

  /** The request has waited for too long, or was cancelled while it waited. */
  refused(request: FileRequest): void {
    const { timeUs } = this.#world;
    this.#waiting.delete(request);
    this.#refused.set(request.id, request);
    if (this.#held.size === 0 && Math.max(this.#releasedUs, request.arrivedUs) < timeUs)
      this.#fail("lets a file wait although it holds none");
    else passed(this.#world, CHECK);
  }

  released(request: FileRequest): void {
    this.#held.delete(request);
    this.#releasedUs = this.#world.timeUs;
  }

  #fail(text: string): void {
    violated(this.#world, CHECK, `the store at ${this.#address} ${text}`, { nodes: [] });
  }
}
