/**
 * The names of a simulated disk: which file each stands for, now and after a loss of power. A
 * change of the directory that was not synced survives or does not, each by itself.
 */
import type { FileName } from "../../engine/storage/disk.ts";
import { Content, type Random } from "./content.ts";

/** A change that no sync of the directory has made durable. A rename has both parts. */
export interface Link {
  readonly removed?: FileName;
  readonly added?: readonly [file: FileName, content: Content];
}

export class Directory {
  #files = new Map<FileName, Content>();
  /** The directory, as the last sync left it. */
  #durable = new Map<FileName, Content>();
  #links: Link[] = [];

  get(file: FileName): Content | undefined {
    return this.#files.get(file);
  }

  isDurable(file: FileName): boolean {
    return this.#durable.get(file) === this.#files.get(file);
  }

  entries(): IterableIterator<[FileName, Content]> {
    return this.#files.entries();
  }

  change(link: Link): void {
    apply(this.#files, link);
    this.#links.push(link);
  }

  sync(): void {
    for (const link of this.#links) apply(this.#durable, link);
    this.#links = [];
  }

  /** The power is gone: any part of what was changed since the last sync is left, in order. */
  settle(random: Random): void {
    const links = this.#links;
    this.#files = this.#durable;
    for (const link of links) if (random() < 0.5) apply(this.#files, link);
    this.#durable = new Map(this.#files);
    this.#links = [];
  }

  /** A directory with the same future, which shares no state with this one. */
  clone(): Directory {
    const copies = new Map<Content, Content>();
    const copy = (content: Content): Content =>
      copies.getOrInsertComputed(content, () => content.clone());
    const directory = new Directory();
    for (const [file, content] of this.#files) directory.#files.set(file, copy(content));
    for (const [file, content] of this.#durable) directory.#durable.set(file, copy(content));
    directory.#links = this.#links.map((link) =>
      link.added ? { ...link, added: [link.added[0], copy(link.added[1])] } : link,
    );
    return directory;
  }
}

/**
 * A link holds the file's content, not its old name. So a rename can survive a loss of power even
 * if the creation before it does not.
 */
function apply(files: Map<FileName, Content>, { removed, added }: Link): void {
  if (removed !== undefined) files.delete(removed);
  if (added !== undefined) files.set(...added);
}
