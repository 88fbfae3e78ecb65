/** The subcommands of `rutile ctl` that change stores and members. See docs/reference/ctl.md. */
import { type Command, Option } from "commander";
import { refuse, whole } from "../../common/numbers.ts";
import { READERS } from "../../../server/config/kinds.ts";
import { parseTtl } from "../live/input.ts";
import type { OperateFlags } from "../operate/api.ts";
import { mayStop } from "../operate/may-stop.ts";
import {
  featureLevel,
  listMembers,
  removeMember,
  setLeaderPriority,
  transferLeader,
} from "../operate/members.ts";
import { serving } from "../operate/serving.ts";
import { cancelRemoval, removeStores, removeTombstones } from "../operate/store-removal.ts";
import { setLabels, setWeight, storeLimit, storeStatus } from "../operate/stores.ts";
import { abortRecovery, showRecovery, startRecovery } from "../operate/unsafe-recovery.ts";
import { adderTo } from "./live.ts";

const GROUP = "Stores and members:";

export const WAIT: Option = new Option(
  "--wait <duration>",
  "wait at most so long, such as 10m",
).argParser((text) => {
  const duration = READERS.duration(text);
  return duration.ok && duration.value > 0 ? duration.value : refuse('a duration such as "10m"');
});
export const FORCE: Option = new Option("--force", "skip the checks");
export const YES: Option = new Option("--yes", "agree to lower redundancy; all checks remain");

/** Parses one value of a variadic argument, and adds it to the earlier ones. */
export const ids = (text: string, earlier: readonly number[] = []): number[] => [
  ...earlier,
  whole(1)(text),
];
const integer = (text: string): number =>
  /^-?\d{1,9}$/.test(text) ? Number(text) : refuse("an integer, like 5 or -1");
const decimal = (text: string): number =>
  /^\d{1,9}(\.\d{1,9})?$/.test(text) ? Number(text) : refuse("a number, like 2 or 0.5");

export function addNodeCommands(ctl: Command): void {
  const add = adderTo(ctl, GROUP);
  const group = (name: string, description: string): ReturnType<typeof adderTo> =>
    adderTo(ctl.command(name).description(description).helpGroup(GROUP), "Commands:");
  add("may-stop", "say whether nodes may be stopped now: status 0 is yes", mayStop, [
    WAIT,
  ]).argument("<nodes...>", "a store's id, a member's name, an address or a host");
  add("serving", "say whether a node serves with this release: status 0 is yes", serving, [
    WAIT,
    new Option("--local", "also check the nodes whose hosts resolve to this machine"),
  ]).argument("<node>", "a store's id, a member's name, an address or a host");

  const store = group("store", "remove, label or inspect a store, named by id or address");
  store(
    "remove <stores...>",
    "move the replicas away, and remove these stores or hosts",
    removeStores,
    [
      new Option("--lost", "the data is gone: frees the address at once, and cannot be cancelled"),
      WAIT,
      YES,
      FORCE,
    ],
  );
  store("cancel-removal <store>", "keep a store that is being removed", cancelRemoval);
  store("remove-tombstones", "forget the stores that were removed", removeTombstones, [FORCE]);
  store("label <store> <key=value...>", "set labels; an empty value deletes one", setLabels, [
    YES,
    FORCE,
  ]);
  store("weight <store>", "set a store's share of leaders and of regions", setWeight)
    .argument("<leader>", "1 by default", decimal)
    .argument("<region>", "1 by default", decimal);
  store("limit [store|all]", "show or set how fast stores gain and lose replicas", storeLimit, [
    new Option("--type <type>", "set only this limit").choices(["add-peer", "remove-peer"]),
  ]).argument("[rate]", "regions a minute", decimal);
  store("status <store>", "print what a store reports on its status port", storeStatus);

  add("members", "list the placement members", listMembers);
  const member = group("member", "remove a placement member, or move the leadership");
  member("remove <name>", "remove a running or lost member", removeMember, [WAIT, YES, FORCE]);
  member("transfer-leader [name]", "let this member lead, or any other", transferLeader);
  member(
    "leader-priority <name>",
    "prefer or avoid this member as leader",
    setLeaderPriority,
  ).argument("<priority>", "the running member with the highest one leads; 0 by default", integer);
  add("feature-level", "show the feature level, and what each node supports", featureLevel, [WAIT]);

  const recovery = group("unsafe-recovery", "let regions serve after the loss of their quorum");
  recovery("start", "give up failed stores; writes may be lost", startRecovery, [
    new Option("--auto-detect", "the stores that were missing at recover-pd, and still are"),
    new Option("--time-limit <duration>", "after which the run fails (default: 5m)").argParser(
      parseTtl,
    ),
    WAIT,
    FORCE,
  ]).argument("[stores...]", "their ids", ids);
  recovery(
    "show",
    "print the last run and the affected ranges",
    (flags: OperateFlags) => showRecovery(flags),
    [WAIT],
  );
  recovery("abort", "end the run", abortRecovery);
}
