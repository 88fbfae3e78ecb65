/**
 * Stops a node whose files were removed or replaced, since a restart would not find what it goes on
 * to acknowledge. A directory that was moved as a whole has lost nothing, and only gets a warning.
 * A server or a shared database also stops if other data is at its path, where a restart looks.
 * The periodic checks use the thread pool. Only a stop is confirmed with blocking calls.
 */
import type { FileName } from "../../engine/storage/disk.ts";
import { DICTIONARY } from "../../engine/storage/encryption/dictionary.ts";
import { manifestFile } from "../../engine/storage/files.ts";
import type { StorageState } from "../../engine/storage/state.ts";
import type { NeededFiles } from "../../runtime/files/file-check.ts";
import { onPool, onThisThread, type Queries } from "../../runtime/files/queries.ts";
import type { NodeDisk } from "../../runtime/files/node-disk.ts";
import type { Logger } from "../../runtime/log.ts";
import { every } from "../../runtime/periodic.ts";

/** Two checks in a row must find a change, so that a transient error stops nothing. */
const CHECK_MS = 500;

export const DIRECTORY_MOVED: string =
  "the directory was moved, or a link to it was changed. Writes still go to the files that were " +
  "opened, which a new start at this path will not find";

export interface FileWatchOptions {
  readonly disk: NodeDisk;
  readonly storage: () => StorageState;
  /** Needed files besides the log and the manifest. */
  readonly others: () => readonly FileName[];
  /** The other directory of an embedded database. One is useless without the other. */
  readonly sibling: NodeDisk | undefined;
  readonly isShared?: boolean | undefined;
  readonly logger: Logger;
  /** Called at most once. */
  readonly lost: (cause: string) => void;
}

export class FileWatch {
  /** Why the node has stopped, if it was for its files. */
  cause: string | undefined;
  readonly #options: FileWatchOptions;
  #stopChecks: (() => void) | undefined;
  #isChecking = false;
  #wasChanged = false;
  #displacedChecks = 0;

  constructor(options: FileWatchOptions) {
    this.#options = options;
  }

  start(): void {
    if (this.#options.disk.check !== undefined)
      this.#stopChecks = every(CHECK_MS, () => void this.#check());
  }

  /** Checks for the last time, and returns `cause`. It does not call `lost`. */
  finish(): string | undefined {
    if (this.#stopChecks === undefined) return this.cause;
    this.#stopChecks();
    this.#stopChecks = undefined;
    return (this.cause ??= this.#confirm() ?? this.#options.disk.check!.lock.check());
  }

  #confirm(): string | undefined {
    const look = (): string | undefined => onThisThread(this.#look(true)).change;
    const change = look() && look();
    return change && `${change} while in use, so recent writes may be lost`;
  }

  async #check(): Promise<void> {
    if (this.#isChecking) return;
    const { disk, logger, lost } = this.#options;
    this.#isChecking = true;
    const { change, isDisplaced } =
      (await onPool(this.#look(false), () => this.#isFinished())) ?? {};
    this.#isChecking = false;
    if (this.#isFinished()) return;
    const isChanged = change !== undefined;
    // Another process may be writing, so reads must end too.
    const isUnlocked = disk.check!.lock.loss !== undefined;
    if (isUnlocked) return lost(this.finish()!);
    if (isChanged && this.#wasChanged) this.cause = this.#confirm();
    if (this.cause !== undefined) return lost(this.finish()!);
    this.#wasChanged = isChanged;
    this.#displacedChecks = !isChanged && isDisplaced === true ? this.#displacedChecks + 1 : 0;
    if (this.#displacedChecks === 2)
      logger.log("warn", DIRECTORY_MOVED, { data_dir: disk.directory });
  }

  #isFinished(): boolean {
    return this.#stopChecks === undefined;
  }

  *#look(isFinal: boolean): Queries<{ change: string | undefined; isDisplaced: boolean }> {
    const { disk, sibling, isShared } = this.#options;
    const check = disk.check!;
    const isDisplaced = yield* check.isDisplaced();
    const change = yield* check.change(() => this.#needed(), isDisplaced, isFinal);
    if (change !== undefined || !isDisplaced) return { change, isDisplaced };
    const isApart = sibling?.check !== undefined && !(yield* sibling.check.isDisplaced());
    const isFoundByPath = sibling === undefined || isShared === true;
    const isLost = isApart || (isFoundByPath && (yield* check.hasLogAtPath()));
    return { change: isLost ? `${disk.directory} was moved or replaced` : undefined, isDisplaced };
  }

  /** Leaves out the files that a write in flight creates or removes. */
  #needed(): NeededFiles {
    const { disk, storage, others } = this.#options;
    const { log, tree } = storage();
    const [first] = log.writing?.type === "records" ? log.writing.operations : [];
    const created = first?.type === "create" ? first.file : undefined;
    const segments = log.segments.flatMap(({ number, file }) =>
      number < log.oldest || file === created ? [] : file,
    );
    const isRewritten = tree.writing?.type === "edit" && tree.writing.rewrites;
    const manifest = tree.manifest && !isRewritten ? [manifestFile(tree.manifest.number)] : [];
    const keys = disk.keys === undefined ? [] : [DICTIONARY];
    return {
      current: [...segments.slice(-1), ...manifest],
      all: () => [...segments, ...manifest, ...keys, ...others()],
    };
  }
}
