/**
 * The services for BR of each simulated store. They reach their store over the network instead of
 * within its process, which adds failures and hides none. They are lost when it restarts.
 */
import { BackupService } from "../../../backup/core/br/backup.ts";
import {
  type BrConfig,
  BrError,
  type BrPorts,
  type Codecs,
  type LocalStore,
} from "../../../backup/core/br/ports.ts";
import { META_NAME } from "../../../backup/core/br/preflight.ts";
import { Slots } from "../../../backup/core/br/limiters.ts";
import { RestoreService } from "../../../backup/core/br/restore.ts";
import type { Ports, Signal } from "../../../client/core/ports.ts";
import { Ending } from "../../../client/core/calls/signals.ts";
import type { ImportCall, ImportReply } from "../../../engine/protocol/services.ts";
import { FAILED_PRECONDITION, UNAVAILABLE } from "../../../engine/protocol/status.ts";
import { endStream, readStream, sendStream } from "../../../engine/protocol/stream.ts";
import { lz4Bound, Lz4Compressor, lz4Decompress } from "../../../engine/storage/table/lz4.ts";
import { Ticket } from "../../../engine/base/ids.ts";
import type { StoreMachine, World } from "../../kernel/world.ts";
import { below, MEDIAN, type Random } from "../../base/random.ts";
import { openStream } from "../../kernel/streams.ts";
import { crcDigest } from "../backup/directory.ts";
import { serviceOf } from "../../kernel/request-path.ts";
import { regionErrorReply } from "../../../engine/region/errors.ts";

/** The simulator has no zstd, so LZ4 takes its place. */
export const CODECS: Codecs = {
  zstd(bytes) {
    const packed = new Uint8Array(lz4Bound(bytes.length));
    return packed.subarray(0, new Lz4Compressor().compress(bytes, packed));
  },
  unzstd(bytes, size) {
    const plain = new Uint8Array(size);
    return lz4Decompress(bytes, 0, bytes.length, plain) ? plain : undefined;
  },
  unsnappy: () => undefined,
};

/** The memory of backups and restores on a store with a limit of 2 GiB. */
const BULK_BYTES = 256 << 20;

const CALL_MS = 3000;
const STORAGE_MS = 5;
const STREAM = Ticket(0);

export interface Services {
  readonly backups: BackupService;
  readonly restores: RestoreService;
}

export class StoreServices {
  readonly files: Map<string, Uint8Array> = new Map();
  /** The `backupmeta` of each directory that has one. All directories have all `files`. */
  readonly metas: Map<string, Uint8Array> = new Map();
  /** A file that is damaged in the storage, and so in every read. */
  broken: string | undefined;
  /** Draws the faults of the storage. */
  random: Random = MEDIAN;
  /** The files of which a read has returned a damaged copy. */
  readonly damaged: Set<string> = new Set();
  readonly world: World;
  readonly node: number;
  readonly #ports: Ports;
  readonly #config: BrConfig;
  readonly #running = new Map<StoreMachine, Services & { readonly incarnation: number }>();

  constructor(world: World, node: number, ports: Ports, config: BrConfig) {
    this.world = world;
    this.node = node;
    this.#ports = ports;
    this.#config = config;
  }

  /** One call of BR, which it cancels after a while. */
  async call<T>(storeId: number, work: (to: Services, signal: Signal) => Promise<T>): Promise<T> {
    const machine = this.world.stores.find(({ id }) => id === storeId);
    if (machine?.state === undefined) throw new BrError(UNAVAILABLE, "the store is down");
    const ending = new Ending();
    void this.#ports.clock.sleep(CALL_MS, ending).then(() => ending.abort());
    try {
      return await work(this.#servicesOf(machine), ending);
    } finally {
      ending.abort();
    }
  }

  #servicesOf(machine: StoreMachine): Services {
    const { incarnation } = machine;
    const known = this.#running.get(machine);
    if (known?.incarnation === incarnation) return known;
    const ports = this.#portsOf(machine);
    const memory = new Slots(BULK_BYTES);
    const backups = new BackupService(ports, this.#config, memory);
    const started = {
      incarnation,
      backups,
      restores: new RestoreService(ports, this.#config, memory),
    };
    this.#running.set(machine, started);
    return started;
  }

  #portsOf(machine: StoreMachine): BrPorts {
    const { clock } = this.#ports;
    const storage: BrPorts["storage"] = (given) => ({
      read: async (name, maxBytes, offset = 0) => {
        await this.#access();
        const path = given?.backend?.case === "local" ? given.backend.value.path : "";
        return name === META_NAME ? this.metas.get(path) : this.#read(name, maxBytes, offset);
      },
      size: (name) => this.#access().then(() => this.files.get(name)?.length),
      write: (name, bytes) => this.#access().then(() => void this.files.set(name, bytes)),
    });
    return {
      store: this.#storeOf(machine),
      storage,
      // Names must differ although the same key may be saved twice in a millisecond.
      clock: { ...clock, wallMs: () => this.world.timeUs },
      crypto: {
        sha256: (bytes) => Promise.resolve(crcDigest(bytes)),
        aesCtr: (_, iv, bytes) => Promise.resolve(withKeyStream(iv, bytes)),
        randomBytes: (length) => Uint8Array.from({ length }, () => below(this.random, 256)),
      },
      codecs: CODECS,
    };
  }

  async #access(): Promise<void> {
    await this.#ports.clock.sleep(STORAGE_MS, undefined);
    if (below(this.random, 40) === 0) throw new BrError(FAILED_PRECONDITION, "the storage failed");
  }

  #read(name: string, maxBytes: number, offset: number): Uint8Array | undefined {
    const bytes = this.files.get(name)?.slice(offset, offset + maxBytes);
    const isBroken = name === this.broken && offset === 0;
    if (bytes === undefined || (!isBroken && below(this.random, 20) !== 0)) return bytes;
    this.damaged.add(name);
    // The first byte is under a checksum, unlike the padding of the footer.
    bytes[isBroken ? 0 : below(this.random, bytes.length)]! ^= 1 << below(this.random, 8);
    return bytes;
  }

  #storeOf(machine: StoreMachine): LocalStore {
    const [world, { incarnation, config }] = [this.world, machine];
    return {
      state() {
        if (machine.state !== undefined && machine.incarnation === incarnation)
          return machine.state;
        throw new BrError(UNAVAILABLE, "the store has stopped");
      },
      call: async (call) => {
        const context = "context" in call.request ? call.request.context : undefined;
        const refusal = serviceOf(world).path?.refusal(machine, "BR", context);
        if (refusal !== undefined) return regionErrorReply(call.method, refusal).response;
        const options = { timeoutMs: CALL_MS, signal: undefined };
        // The real service is in the store's process, and keeps no connection.
        this.#ports.transport.reconnect?.(config.address);
        const answer = await this.#ports.transport.tikv(config.address, call, options);
        if (!answer.ok) throw new BrError(answer.code, answer.message);
        return answer.reply.response;
      },
      stream: (first, perform) => {
        const stream = openStream<ImportCall, ImportReply>(world, this.node, machine, first, {
          message: (reply) => perform(sendStream(STREAM, reply)),
          ended(code, message) {
            world.needsDrain = true;
            perform(endStream(STREAM, code, message));
          },
        });
        // The simulated stream has its own queue.
        perform(readStream(STREAM));
        return (input) => {
          if (input.event === "message") stream.send(input.call);
          else if (input.event === "half_closed") stream.halfClose();
          else stream.cancel();
          perform(readStream(STREAM));
        };
      },
    };
  }
}

/** Stands in for AES-CTR. The key stream is the last byte of each block's counter. */
export const withKeyStream = (iv: Uint8Array, bytes: Uint8Array): Uint8Array =>
  bytes.map((byte, i) =>
    iv.length === 0 ? byte : byte ^ (iv.at(-1)! + Math.floor(i / iv.length)),
  );
