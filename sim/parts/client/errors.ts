/**
 * The errors that stores, PD and the transport may answer with, and what docs/build/client.md
 * promises for each.
 */
import { refusalReply } from "../../../engine/access/verdict.ts";
import { EMPTY_KEY } from "../../../engine/base/bytes.ts";
import { type MvccMethod, REFUSE } from "../../../engine/mvcc/command/refuse.ts";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { Region } from "../../../engine/protocol/gen/metapb.ts";
import { ErrorType } from "../../../engine/protocol/gen/pdpb.ts";
import {
  PD_METHODS,
  type PdCall,
  TIKV_SERVICE,
  type TikvCall,
} from "../../../engine/protocol/services.ts";
import * as status from "../../../engine/protocol/status.ts";
import * as errors from "../../../engine/region/errors.ts";
import type { Caller, InjectedError } from "./injection.ts";

type Rule = Partial<Omit<InjectedError, "name" | "answer">>;

const STORE = /^(Kv|KV|Raw|Split)/;
const REPEATABLE = /^(Kv|KV|Raw(?!Compare)|Split)/;
const PD = /^(?!Kv|KV|Raw|Split)/;
const LOCKING = /^Kv(Prewrite|PessimisticLock)$/;
const KEYED =
  /^Kv(Get|BatchGet|Scan|ScanLock|Prewrite|PessimisticLock|Check.*|ResolveLock|BatchRollback)$/;
/** PD's calls that an operation needs. */
const NEEDED = /^(Tso|Get(Region|PrevRegion|Store|GCState)|ScanRegions|Advance.*)$/;

const final = (methods: RegExp, ...reasons: string[]): Rule & { methods: RegExp } => ({
  methods,
  reasons,
  lasts: true,
});
const reply = ({ method }: TikvCall | PdCall, response: object): object => ({
  ok: true,
  reply: { method, response },
});
const failed = (reason: string, code: number, message: string): object => ({
  ok: false,
  reason,
  code,
  message,
});

/** The message of the error is its name. */
const regionError = (
  name: string,
  of: (region: Region) => errors.RegionError,
  rule: Rule,
): InjectedError => ({
  name,
  methods: STORE,
  ...rule,
  answer({ method, request }, send, { story }) {
    const { context } = request as { readonly context?: kv.Context };
    const region = story.cluster.stores.pd.regions.find(({ id }) => id === context?.regionId);
    if (region === undefined) return send();
    const error = { ...of(region), message: name };
    return { ok: true, reply: errors.regionErrorReply(method as TikvCall["method"], error) };
  },
});

const keyError = (name: string, fields: Partial<kv.KeyError>, rule: Rule): InjectedError => ({
  name,
  methods: KEYED,
  ...rule,
  answer: (call) => reply(call, REFUSE[call.method as MvccMethod](kv.KeyError.make(fields))),
});

const refusal = (name: string, code: number, rule: Rule): InjectedError => ({
  name,
  methods: STORE,
  ...rule,
  answer: () => failed("refused", code, name),
});

const pdReply = (name: string, fields: object, rule: Rule): InjectedError => ({
  name,
  methods: PD,
  ...rule,
  answer: (call) =>
    reply(
      call,
      (PD_METHODS[(call as PdCall).method].response.make as (fields: object) => object)(fields),
    ),
});

/** Errors that leave open whether the call was executed. Only `compareAndSwap` is not repeated. */
const uncertain = (
  name: string,
  of: (call: TikvCall) => object,
  backoff: string,
): InjectedError[] =>
  [
    { methods: REPEATABLE, backoff },
    { methods: /Swap/, reasons: ["undetermined"] },
    final(/Prewrite|Commit/, "undetermined", "timeout"),
  ].flatMap((rule) =>
    [true, false].map((executes) => ({
      name,
      ...rule,
      answer: async (call, send) => {
        if (executes) await send();
        return of(call as TikvCall);
      },
    })),
  );

/** The caller aborts or closes while a call is on its way, or as its answer arrives. */
const ending = (name: string, end: (caller: Caller) => void): InjectedError[] =>
  [true, false].map((isAnswered) => ({
    name,
    methods: /./,
    reasons: ["cancelled", "undetermined"],
    async answer(_, send, caller) {
      const answer = send();
      if (isAnswered) await answer;
      end(caller);
      return answer;
    },
  }));

/** Only requests for a single key fit, and scans that return a file or at most a changed key. */
const sizeLimit: InjectedError = {
  name: "a size limit",
  methods: /^(KvScan|RawScan|KvBatchGet|RawBatchGet|KvImport)$/,
  lasts: true,
  answer({ request }, send) {
    const { limit, keys, mutations, file, changedAfter } = request as Partial<
      kv.ScanRequest & kv.BatchGetRequest & kv.ImportRequest
    >;
    const fits =
      file !== undefined || Boolean(changedAfter) || (limit ?? (keys ?? mutations)!.length) <= 1;
    return fits ? send() : failed("refused", status.RESOURCE_EXHAUSTED, "message is too large");
  },
};

const DENIAL = { type: "denied", user: "ann", right: "a right", keys: "" } as const;
const UNDETERMINED = errors.undetermined("an undetermined result");
const [key, conflict] = [EMPTY_KEY, kv.WriteConflict.make()];

export const ERRORS: readonly InjectedError[] = [
  regionError("NotLeader", ({ id }) => errors.notLeader(id, undefined), {
    backoff: "region_scheduling",
  }),
  regionError("EpochNotMatch", (region) => errors.epochNotMatch([region]), { backoff: "none" }),
  regionError(
    "an older epoch",
    (region) => errors.epochNotMatch([{ ...region, regionEpoch: { confVer: 0, version: 0 } }]),
    { backoff: "region_miss" },
  ),
  regionError("RegionNotFound", ({ id }) => errors.regionNotFound(id), { backoff: "region_miss" }),
  regionError("StoreNotMatch", () => errors.storeNotMatch(1, 2), { backoff: "region_miss" }),
  regionError("ServerIsBusy", () => errors.serverIsBusy("ServerIsBusy", 10), {
    backoff: "server_busy",
  }),
  regionError("DiskFull", () => errors.diskFull(1, ""), { backoff: "disk_full" }),
  regionError("StaleCommand", errors.staleCommand, { backoff: "stale_command" }),
  regionError("MaxTimestampNotSynced", errors.maxTimestampNotSynced, {
    backoff: "max_timestamp_not_synced",
  }),
  regionError("ReadIndexNotReady", ({ id }) => errors.readIndexNotReady(id, ""), {
    backoff: "not_ready",
  }),
  regionError("ProposalInMergingMode", ({ id }) => errors.proposalInMergingMode(id), {
    backoff: "not_ready",
  }),
  regionError("a disk that stays full", () => errors.diskFull(1, ""), final(STORE, "timeout")),
  regionError(
    "a region that stays missing",
    ({ id }) => errors.regionNotFound(id),
    final(/^KvScanLock$/, "timeout"),
  ),
  regionError("FlashbackInProgress", errors.flashbackInProgress, final(STORE, "refused")),
  regionError(
    "RaftEntryTooLarge",
    ({ id }) => errors.raftEntryTooLarge(id, 2, 1),
    final(STORE, "refused"),
  ),
  sizeLimit,
  ...uncertain(
    "a lost answer",
    () => failed("lost", status.UNAVAILABLE, "a lost answer"),
    "store_rpc",
  ),
  ...uncertain(
    UNDETERMINED.message,
    (call) => ({ ok: true, reply: errors.regionErrorReply(call.method, UNDETERMINED) }),
    "stale_command",
  ),
  ...ending("an abort", ({ signal }) => signal.abort()),
  ...ending("a close", ({ closed }) => closed.abort()),
  refusal("an overload", status.RESOURCE_EXHAUSTED, { backoff: "store_rpc" }),
  refusal("UNIMPLEMENTED", status.UNIMPLEMENTED, final(STORE, "refused")),
  refusal("cannot encode the request", status.INTERNAL, final(/^Raw/, "misuse")),
  {
    name: "a denial",
    ...final(/^(?!KvImport)(Kv|KV|Raw|Split)/, "refused"),
    answer: ({ method }) => ({
      ok: true,
      reply: refusalReply(method as TikvCall["method"], DENIAL),
    }),
  },
  {
    name: "no current policy",
    methods: STORE,
    answer: ({ method }) => ({
      ok: true,
      reply: refusalReply(method as TikvCall["method"], { type: "undecided" }),
    }),
  },
  {
    name: "a damaged raw value",
    ...final(/^Raw(Scan|BatchGet)$/, "refused"),
    answer(call) {
      const pairs = [kv.KvPair.make({ error: kv.KeyError.make({ abort: "damaged record" }) })];
      return reply(
        call,
        TIKV_SERVICE.methods[call.method as "RawScan"].response.make({
          pairs,
          kvs: pairs,
        } as object),
      );
    },
  },
  keyError("one conflict", { conflict }, { methods: LOCKING, reasons: ["conflict"] }),
  keyError("a conflict", { conflict }, final(/^KvPrewrite$/, "conflict")),
  keyError("a retryable error", { retryable: "try again" }, final(LOCKING, "conflict")),
  keyError(
    "a deadlock",
    { deadlock: kv.Deadlock.make() },
    final(/^KvPessimisticLock$/, "deadlock"),
  ),
  keyError("an existing key", { alreadyExist: { key } }, final(/^KvPrewrite$/, "exists")),
  keyError(
    "a failed assertion",
    { assertionFailed: kv.AssertionFailed.make() },
    final(/^KvPrewrite$/, "exists"),
  ),
  keyError("a missing lock", { txnLockNotFound: { key } }, final(/^KvCommit$/, "conflict")),
  keyError(
    "a missing transaction",
    { txnNotFound: kv.TxnNotFound.make() },
    final(/^KvCommit$/, "conflict"),
  ),
  keyError(
    "collected versions",
    { abort: "GC life time is shorter" },
    final(/^Kv(Get|BatchGet|Scan|Prewrite)$/, "expired"),
  ),
  keyError("a damaged record", { abort: "damaged record" }, final(KEYED, "refused")),
  keyError("an invalid import", { abort: "invalid request" }, final(/^KvImport$/, "refused")),
  keyError("an unknown key error", {}, final(KEYED, "refused")),
  refusal("PD without a leader", status.UNAVAILABLE, { methods: PD, backoff: "placement_rpc" }),
  refusal("PD's denial", status.PERMISSION_DENIED, final(NEEDED, "refused")),
  refusal(
    "a wrong certificate",
    status.UNAUTHENTICATED,
    final(/^GetMembers$/, "refused", "timeout"),
  ),
  refusal("an older PD", status.UNIMPLEMENTED, { methods: /^GetMembers$/ }),
  pdReply(
    "an error of PD",
    { header: { clusterId: 1n, error: { type: ErrorType.UNKNOWN, message: "an error of PD" } } },
    {},
  ),
  pdReply("a PD of another cluster", { header: { clusterId: 2n } }, { methods: NEEDED }),
  pdReply("an empty answer", {}, { methods: /^Get(Members|Region|PrevRegion|Store)$/ }),
  pdReply(
    "a store without an address",
    { store: { id: 1, address: "", labels: [], gitHash: "" } },
    { methods: /^GetStore$/ },
  ),
  pdReply("no timestamp or GC state", {}, final(/^(Tso|GetGCState)$/, "refused")),
  pdReply(
    "a barrier below the safe point",
    {
      header: {
        clusterId: 1n,
        error: { type: ErrorType.UNKNOWN, message: "ErrGCBarrierTSBehindTxnSafePoint" },
      },
    },
    final(/^SetGCBarrier$/, "expired"),
  ),
];
