/**
 * A simulated disk below the engine's encryption layer. Its node and the checkers see plain files;
 * crashes and faults hit the stored bytes. It also plays the operator: data keys rotate, the master
 * key is replaced at some starts, a wrong one is tried, and a crash can interrupt each of these.
 */
import type { DiskInput, DiskOperation, DiskRead, FileName } from "../../engine/storage/disk.ts";
import type { DiskReader } from "../../engine/storage/disk.ts";
import { type Cipher, METHODS } from "../../engine/storage/encryption/cipher.ts";
import {
  type EncryptionConfig,
  type KeyChange,
  type KeyRing,
  openKeys,
  rotateKey,
} from "../../engine/storage/encryption/keys.ts";
import { DICTIONARY } from "../../engine/storage/encryption/dictionary.ts";
import { EncryptionLayer, PLAIN_LAYOUT } from "../../engine/storage/encryption/layer.ts";
import { simulatedCipher } from "./cipher.ts";
import { pick, type Random } from "./content.ts";
import { type Crash, SimulatedDisk } from "./disk.ts";
import { readerOf } from "./reader.ts";
import type { Track } from "./tracks.ts";
import { opensAllFiles } from "../../engine/placement/needed-keys.ts";

/** Told of the bytes that a node wants written, and of those that reach the medium. */
export interface WriteObserver {
  ordered(bytes: Uint8Array): void;
  stored(disk: DiskReader, file: FileName, offset: number, bytes: Uint8Array): void;
}

const NO_KEYS: KeyRing = { keys: [], current: undefined };
/** Keys age by one unit with each write, so that they also rotate in short runs. */
const ROTATION_WRITES = 100;

export class EncryptedDisk extends SimulatedDisk {
  readonly isEncrypted = true;
  /** The files as they are on the medium. */
  readonly stored: DiskReader;
  readonly #random: Random;
  readonly #cipher: Cipher;
  readonly #observer: WriteObserver;
  #config: EncryptionConfig;
  #layer: EncryptionLayer;
  #writes = 0;
  /** Whether some starts have another method, or none. */
  changesMethod = false;
  /** Whether some starts have a new master key. Such a start needs space for the dictionary. */
  changesMasterKey = true;
  #wasPlain = false;
  /** Left by a process without encryption. Recovery may write a part of one again. */
  #plainFiles: ReadonlySet<FileName> = new Set();

  constructor(random: Random, observer: WriteObserver) {
    super();
    this.#random = random;
    this.#cipher = simulatedCipher(random);
    this.#observer = observer;
    const files = { list: () => super.list(), size: (file: FileName) => super.size(file) };
    this.stored = readerOf({ ...files, free: () => this.free() }, (file, offset, length) =>
      super.peek(file, offset, length),
    );
    this.#config = {
      method: "aes128-ctr",
      rotationMs: ROTATION_WRITES,
      masterKey: this.#cipher.random(32),
      previousMasterKey: undefined,
    };
    this.#layer = this.#layerWith(NO_KEYS);
  }

  /** What a starting process does first. `retry`: a write has failed, and the process ends. */
  unlock(): "ok" | "retry" | { readonly problem: string } {
    const random = this.#random;
    const open = (config: EncryptionConfig): ReturnType<typeof openKeys> =>
      openKeys(this.stored, config, this.#cipher, this.#writes, (keys) =>
        opensAllFiles(this.stored, keys, this.#cipher),
      );
    const other = { ...this.#config, masterKey: this.#cipher.random(32) };
    const isLocked =
      this.#layer.ring !== NO_KEYS &&
      (!this.#wasPlain || this.stored.size(DICTIONARY) !== undefined);
    if (isLocked && open({ ...other, previousMasterKey: undefined }).ok) {
      return { problem: "a wrong master key is accepted" };
    }
    if (this.changesMasterKey && this.#config.previousMasterKey === undefined && random() < 0.3) {
      this.#config = { ...other, previousMasterKey: this.#config.masterKey };
    }
    if (this.changesMethod && random() < 0.4) this.#changeMethod();
    const opened = open(this.#config);
    if (!opened.ok) return { problem: opened.detail };
    const { operations, fallback } = opened;
    if (random() < 0.15) {
      this.#performAll(operations.slice(0, pick(random, operations.length + 1)));
      super.crash(random() < 0.5 ? "power" : "process", random);
      return this.unlock();
    }
    const done = this.#performAll(operations);
    const ring =
      done === operations.length ? (opened.ring ?? NO_KEYS) : done > 0 ? fallback : undefined;
    if (ring === undefined) return "retry";
    this.#config = { ...this.#config, previousMasterKey: undefined };
    this.#layer = this.#layerWith(ring);
    const isPlain = (file: FileName): boolean => this.#layer.layoutOf(file) === PLAIN_LAYOUT;
    if (this.#wasPlain) this.#plainFiles = new Set(this.list().filter(isPlain));
    return "ok";
  }

  /** Whether its master key opens another directory. */
  opensKeysOf(other: DiskReader): boolean {
    return openKeys(other, this.#config, this.#cipher, this.#writes).ok;
  }

  override finish(random: Random, track?: Track): DiskInput {
    const change = this.#rotation(++this.#writes);
    if (change !== undefined && this.#performAll(change.operations) === change.operations.length) {
      this.#layer.ring = change.ring;
    }
    return super.finish(random, track);
  }

  override crash(kind: Crash, random: Random): void {
    const { operations = [] } = this.#rotation(this.#writes + ROTATION_WRITES) ?? {};
    if (this.#random() < 0.3) {
      this.#performAll(operations.slice(0, pick(this.#random, operations.length + 1)));
    }
    super.crash(kind, random);
    const { ring } = this.#layer;
    this.#layer = this.#layerWith(ring === NO_KEYS ? ring : { ...ring, current: undefined });
  }

  override erase(): void {
    super.erase();
    this.#layer = this.#layerWith(NO_KEYS);
  }

  /** The files and the operator's keys, without work in flight. Its writes are not observed. */
  override clone(): SimulatedDisk {
    const copy = new EncryptedDisk(this.#random, { ordered() {}, stored() {} });
    copy.restore(this);
    copy.changesMethod = this.changesMethod;
    copy.#config = this.#config;
    copy.#writes = this.#writes;
    copy.#wasPlain = this.#wasPlain;
    copy.#layer = copy.#layerWith(this.#layer.ring);
    return copy;
  }

  override list(): readonly FileName[] {
    return this.#layer.list();
  }

  override size(file: FileName): number | undefined {
    return this.#layer.size(file);
  }

  override flip(file: FileName, offset: number, mask: number): void {
    super.flip(file, this.#startOf(file) + offset, mask);
  }

  override spoil(file: FileName, offset: number): void {
    super.spoil(file, this.#startOf(file) + offset);
  }

  override misdirect(file: FileName, offset: number, from?: string): void {
    super.misdirect(file, this.#startOf(file) + offset, from);
  }

  protected override peek(file: FileName, offset: number, length: number): DiskRead {
    return this.#layer.read(file, offset, length);
  }

  protected override translate(operations: readonly DiskOperation[]): readonly DiskOperation[] {
    for (const one of operations) if (one.type === "append") this.#observer.ordered(one.bytes);
    return this.#layer.translate(operations);
  }

  protected override onStored(file: FileName, offset: number, bytes: Uint8Array): void {
    if (this.#config.method === "plaintext" || this.#plainFiles.has(file)) return;
    this.#observer.stored(this.stored, file, offset, bytes);
  }

  #changeMethod(): void {
    const method = METHODS[pick(this.#random, METHODS.length)]!;
    this.#wasPlain ||= method === "plaintext";
    this.#config = { ...this.#config, method };
  }

  /** Only a running process has a current key. */
  #rotation(now: number): KeyChange | undefined {
    const { ring } = this.#layer;
    return ring.current && rotateKey(ring, this.#config, this.#cipher, now);
  }

  /** The number of operations before the first failure. */
  #performAll(operations: readonly DiskOperation[]): number {
    const failed = operations.findIndex((one) => !this.perform(one, this.#random).ok);
    return failed < 0 ? operations.length : failed;
  }

  #layerWith(ring: KeyRing): EncryptionLayer {
    return new EncryptionLayer(this.stored, ring, this.#cipher);
  }

  #startOf(file: FileName): number {
    const layout = this.#layer.layoutOf(file);
    return typeof layout === "string" ? 0 : layout.start;
  }
}
