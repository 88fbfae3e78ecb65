/**
 * The kernel's state: the queue, the network, servers, clients and calls. One run owns it and
 * changes it in place; the engine's states inside are immutable. Other modules keep their state
 * with `perRun` (`run-state.ts`).
 */
import type { TickTimer } from "../../engine/service/tick-timer.ts";
import type { PeerId, StoreId, Ticket } from "../../engine/base/ids.ts";
import type { Wire } from "../../engine/base/wire.ts";
import type { Replica } from "../../engine/region/replica.ts";
import type { PlacementConfig } from "../../engine/placement/config.ts";
import type { PlacementState } from "../../engine/placement/state.ts";
import type {
  PlacementCall,
  PlacementInput,
  PlacementMessage,
  PlacementReply,
} from "../../engine/placement/types.ts";
import type { PdCall, TikvCall, TikvReply } from "../../engine/protocol/services.ts";
import type { IoCount } from "../../engine/storage/io-counts.ts";
import type { IoMeter } from "../../engine/store/io-meter.ts";
import type { StoreState } from "../../engine/store/state.ts";
import type { StoreConfig, StoreInput, StoreMessage } from "../../engine/store/types.ts";
import type { LocalReader } from "../../engine/store/local-reader.ts";
import type { TableCache } from "../../engine/storage/table/cache.ts";
import type { Clock } from "../clock/clock.ts";
import type { Decisions } from "../base/decisions/decisions.ts";
import type { SimulatedDisk } from "../disk/disk.ts";
import type { DiskRandomness } from "../disk/randomness.ts";
import type { Track } from "../disk/tracks.ts";
import type { Due, EventQueue } from "./event-queue.ts";
import type { Trace } from "../base/trace/trace.ts";
import type { PeerLevels } from "../../engine/base/features.ts";
import type { LeaderClient } from "../../client/core/pd/leader-client.ts";
import type { StreamEffect } from "../../engine/protocol/stream.ts";
import type { LoadedPlugin } from "../../client/core/raw/plugin-types.ts";
import type { DiskOperation } from "../../engine/storage/disk.ts";
import type { JobOutcome } from "../../engine/storage/lsm/types.ts";
import type { Random } from "../base/random.ts";
import type { Knobs, Timing } from "./knobs.ts";
import type { Checks } from "./violation.ts";
import type { Network } from "../network/state.ts";

export interface World {
  readonly seed: string;
  readonly knobs: Knobs;
  readonly timing: Timing;
  readonly decisions: Decisions;
  readonly queue: EventQueue<WorldEvent>;
  readonly due: Due<WorldEvent>;
  /** True time, in microseconds since the beginning. */
  timeUs: number;
  events: number;
  readonly network: Network;
  /** Scratch space of the codecs; holds nothing from one call to the next. */
  readonly wire: Wire;
  readonly trace: Trace;
  /** A server's index is its node number in the network. Clients are numbered after the servers. */
  readonly servers: readonly Machine[];
  readonly stores: readonly StoreMachine[];
  readonly members: readonly PlacementMachine[];
  readonly clients: Client[];
  /** With permissions: the request that the server gets, or the answer that refuses it. */
  authorize: ((machine: Machine, call: Call) => Call["request"] | Outcome) | undefined;
  readonly checks: Checks;
  /** The state and the listeners of other modules (`run-state.ts`). */
  readonly moduleStates: Map<object, object>;
  nextCall: number;
  phase: "safety" | "liveness" | "over";
  /** Paused clients, and until when. Their events are postponed. */
  readonly pausedClients: Map<Client, number>;
  /** Set when a promise is settled, so that its continuations run before the next event. */
  needsDrain: boolean;
  readonly drain: Drain;
  /** Set by the debugger. */
  readonly breakpoint: Breakpoint | undefined;
}

export interface Breakpoint {
  /** The loop waits for `hold` before it goes beyond so many events. */
  holdAt: number;
  /** Called after pending promises have settled; resolves to resume the run. */
  readonly hold: (world: World) => Promise<void>;
  /** Receives the timers that were cancelled, which are no events. */
  readonly dropped: Due<WorldEvent>[];
}

/** Resolves after all pending promise continuations have run: one turn of the host's event loop. */
export type Drain = () => Promise<void>;

export type WorldEvent =
  | {
      readonly type: "message";
      readonly from: number;
      readonly to: number;
      readonly payload: Payload;
      /** What the transport tells the receiver about the sender. */
      readonly levels?: PeerLevels;
    }
  | ({ readonly type: "tick" | "turn" | "start" } & OfProcess)
  | ({ readonly type: "disk"; readonly track: Track } & OfProcess)
  | { readonly type: "request"; readonly call: Call }
  | { readonly type: "answer"; readonly call: Call; readonly outcome: Outcome }
  | { readonly type: "deadline"; readonly call: Call }
  | { readonly type: "cancel"; readonly call: Call }
  | { readonly type: "retry"; readonly ask: Ask }
  | { readonly type: "wake"; readonly client: Client; readonly tag: number; isCancelled?: true }
  /** A scheduled action of the fault injector or of the run itself. */
  | { readonly type: "action"; readonly name: string; readonly run: () => void };

type OfProcess = { readonly machine: Machine; readonly incarnation: number };

/** Encoded, or (faster) the message itself. */
export type Payload = Uint8Array | StoreMessage | PlacementMessage;

export type Machine = StoreMachine | PlacementMachine;

/** What stores and placement members have in common. */
export interface Process {
  /** The node's number in the network. */
  readonly node: number;
  readonly name: string;
  readonly clock: Clock;
  readonly disk: SimulatedDisk;
  readonly diskRandomness: DiskRandomness;
  /** `broken`: its data could not be opened; it stays down. */
  status: "up" | "paused" | "down" | "broken";
  /** Milliseconds of its own clock between two ticks. */
  readonly tickMs: number;
  /** Set if the process skips idle ticks. */
  ticks?: TickTimer | undefined;
  /** The server's permanent losses of data. */
  readonly losses: Loss[];
  /** Counts starts and stops. Events of an earlier incarnation are ignored. */
  incarnation: number;
  starts: number;
  startedUs: number;
  /** Whether its last process was ended by the engine, not by a fault or an operator. */
  hasStoppedItself: boolean;
  /** Whether a `turn` is scheduled, and until when the last one keeps the processor busy. */
  turnDue: boolean;
  busyUntilUs: number;
  /** The duration of all its turns. */
  busyUs: number;
  /** When the effects of the last step leave the process (`kernel/timing.ts`). */
  outputAtUs: number;
  /** Multiplies the cost of its steps: 1 without a fault. */
  cpuSlowdown: number;
  logStalls: LogStalls | undefined;
  nextTicket: number;
  /** Calls that wait for this process, by ticket. */
  readonly serving: Map<Ticket, Call>;
  /** Open streams: what performs their effects. */
  readonly streams: Map<Ticket, (effect: StreamEffect<unknown>) => void>;
}

export interface StoreMachine extends Process {
  readonly kind: "store";
  /** 0 until the store knows its id; then the id by which others send to it. */
  id: StoreId;
  /** Used at its next start. */
  config: StoreConfig;
  state: StoreState | undefined;
  /** The cache of the running process. Observers read through `watched`, which costs no time. */
  tables: TableCache;
  watched: TableCache;
  /** Counts the I/O of the running process. It is absent before the first start. */
  meter?: IoMeter;
  /** Set if it skips idle ticks in every seed. */
  skipsTicks?: true;
  /** Absent until a client has read between the steps of this process. */
  reader?: LocalReader | undefined;
  /** Absent in a run whose reads are not timed. */
  timedReads?: TimedReads;
  /** For how many replicas each one pays with its steps and Raft messages; normally 1. */
  regionScale: number;
  /** Jobs whose slices are being written. */
  readonly jobs: Map<Ticket, RunningJob>;
  inbox: StoreInput[];
  /** Coprocessor plugins by name, and their storage requests in flight. */
  plugins?: {
    readonly loaded: ReadonlyMap<string, LoadedPlugin>;
    readonly waiting: Map<Ticket, (reply: TikvReply) => void>;
  };
  /** Undefined before the first start. */
  pdClient?: LeaderClient | undefined;
  /** Replaces the simulator's limit on one call to PD. */
  pdAttemptUs?: number;
  /** The replicas after the last step, kept while the store is down. */
  readonly seen: Map<number, Replica>;
  seenReplicas: unknown;
}

export interface PlacementMachine extends Process {
  readonly kind: "placement";
  readonly id: PeerId;
  /** Used at its next start. */
  config: PlacementConfig;
  state: PlacementState | undefined;
  inbox: PlacementInput[];
}

/** A client node. The kernel performs its calls and timers, and reports their results. */
export interface Client {
  readonly node: number;
  readonly name: string;
  /** The member that last answered as leader. */
  leader: number;
  /** Set where the client is a process of a user's program. */
  guest?: Guest;
  start(): void;
  wake(tag: number): void;
  answered(tag: number, outcome: Outcome): void;
  /**
   * Returns when asynchronous code next runs: at its next timer, now while it waits for an answer,
   * or Infinity.
   */
  readonly wakeUs?: () => number;
}

/** The state of a client that is a process of a user's program. */
export interface Guest {
  /** Times everything that the process does. */
  readonly clock: Clock;
  /** Whether it restarts after a crash. */
  readonly restarts: boolean;
  /** Crashes the process for `downUs`. Undefined if it is not running. */
  crash: ((downUs: number) => void) | undefined;
}

export type Outcome =
  | { readonly type: "reply"; readonly reply: TikvReply | PlacementReply }
  | { readonly type: "refused"; readonly code: number; readonly message: string }
  /** The connection broke or time ran out. A call that was sent may have been carried out. */
  | { readonly type: "lost"; readonly isUnsent?: true };

/** An RPC in flight. It goes to one server and is answered once. */
export interface Call {
  /** Set if a fault has duplicated its request. */
  hasCopies?: boolean;
  readonly id: number;
  readonly request: TikvCall | PlacementCall;
  readonly from: number;
  readonly to: Machine;
  readonly owner: Owner;
  /** The caller no longer waits: answered, timed out, or gone. */
  over: boolean;
  /** Set while the server works on the call. */
  ticket: Ticket | undefined;
}

export type Owner =
  | {
      readonly type: "callback";
      readonly answered: (outcome: Outcome) => void;
      /** The owner is in the server's process. */
      readonly isLocal?: true;
    }
  | { readonly type: "client"; readonly client: Client; readonly tag: number }
  | { readonly type: "ask"; readonly ask: Ask };

/** A client's request to PD, which tries one member after another until one answers. */
export interface Ask {
  readonly client: Client;
  readonly tag: number;
  readonly request: PdCall;
  readonly expiresUs: number;
  /** The caller's `leader` at the last attempt. */
  asked: number;
}

/** A permanent loss of a server's data. */
export interface Loss {
  readonly timeUs: number;
  /** Which store it was until then; 0 where it did not know that yet. */
  readonly store: StoreId;
  /** Incarnations up to this one have lost their data. */
  readonly incarnation: number;
  /** The operator is removing this placement member, so its later incarnations are lost too. */
  readonly isRemoval?: true;
  /** In words, as in `its disk was lost`. */
  readonly why: string;
}

export type Slices = Iterator<readonly DiskOperation[], JobOutcome, void>;

export interface RunningJob {
  readonly bytesPerSecond: number;
  readonly slices: Slices;
  readonly io: IoCount;
  /** Mutable: reads of the slice that is being computed. */
  readonly reads: { count: number };
}

/** Mutable; lives as long as the process. */
export interface TimedReads {
  readonly random: Random;
  /** The time of the blocking reads since the last step was charged. */
  blockedUs: number;
  /** Lists those reads that began although the store knew its disk to be slow. */
  needless: string[];
}

/** Mutable: delays that are added to a server's next log writes. */
export interface LogStalls {
  readonly stallsUs: number[];
  /** Called when the first stall begins. */
  onFirst: (() => void) | undefined;
}
