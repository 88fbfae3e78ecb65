/** The subcommands of `rutile ctl` for scheduling and settings. See docs/reference/ctl.md. */
import { Argument, type Command, Option } from "commander";
import { SCHEDULER_NAMES } from "../../../engine/placement/policy/policy.ts";
import { whole } from "../../common/numbers.ts";
import { parseTtl } from "../live/input.ts";
import type { OperateFlags } from "../operate/api.ts";
import * as rules from "../operate/rules.ts";
import * as scheduling from "../operate/scheduling.ts";
import * as settings from "../operate/settings.ts";
import { adderTo } from "./live.ts";
import { FORCE, ids, WAIT, YES } from "./nodes.ts";
import { parseTimestamp } from "../../common/time.ts";

const GROUP = "Scheduling and settings:";
const SCHEDULER = new Argument("<name>", "the scheduler").choices(SCHEDULER_NAMES);
const SCHEDULERS = new Argument("<name>", "the scheduler").choices([...SCHEDULER_NAMES, "all"]);
const STORE = new Argument("[store]", "its id, for evict-leader-scheduler").argParser(whole(1));
const REGION = new Argument("<region>", "its id").argParser(whole(1));

export function addSchedulingCommands(ctl: Command): void {
  const group = (name: string, description: string): ReturnType<typeof adderTo> =>
    adderTo(ctl.command(name).description(description).helpGroup(GROUP), "Commands:");

  const config = group("config", "show and change settings");
  config(
    "show [name]",
    "print the settings in use, or one setting or section",
    settings.showConfig,
    [new Option("--store <store>", "of this store, instead of the placement driver")],
  );
  config("set <name> <value>", "change a setting of the placement driver", settings.setConfig, [
    new Option("--ttl <duration>", "only for so long; 0 ends a temporary value").argParser(
      (text) => (text === "0" ? 0 : parseTtl(text)),
    ),
    YES,
    FORCE,
  ]);

  const rule = group("rule", "manage placement rules");
  rule("list", "list the rules", rules.listRules);
  rule("show <group>", "print a group as JSON, for rule set", rules.showRules);
  rule(
    "set <file>",
    "set the groups or rules in a JSON file; - is standard input",
    rules.setRules,
    [WAIT, YES, FORCE],
  );
  rule("remove <group> [id]", "remove a group, or one of its rules", rules.removeRules, [
    WAIT,
    YES,
    FORCE,
  ]);

  const label = group("region-label", "manage the labels of key ranges");
  label("list", "list the label rules", rules.listLabelRules);
  label("set <id> <key=value...>", "label a key range", rules.setLabelRule, [
    new Option("--start <key>", "lower bound, inclusive: as stored in hex, or a tuple"),
    new Option("--end <key>", "upper bound, exclusive"),
    new Option("--ttl <duration>", "time after which the labels expire").argParser(parseTtl),
  ]);
  label("remove <id>", "remove a label rule", rules.removeLabelRule);

  const scheduler = group("scheduler", "manage schedulers");
  scheduler("list", "list the schedulers", scheduling.listSchedulers);
  scheduler("add", "turn a scheduler on", scheduling.addScheduler)
    .addArgument(SCHEDULER)
    .addArgument(STORE);
  scheduler("remove", "turn a scheduler off", scheduling.removeScheduler)
    .addArgument(SCHEDULER)
    .addArgument(STORE);
  scheduler("pause", "pause a scheduler", scheduling.pauseScheduler)
    .addArgument(SCHEDULERS)
    .argument("<duration>", "such as 10m", parseTtl);
  scheduler("resume", "end a pause", (name: string, flags: OperateFlags) =>
    scheduling.pauseScheduler(name, 0, flags),
  ).addArgument(SCHEDULERS);

  const operator = group("operator", "move, split and merge single regions");
  operator("list", "list the running operators", scheduling.listOperators, [
    new Option("--finished", "those that have ended instead"),
  ]);
  operator("add", "start an operator", scheduling.addOperator, [WAIT, YES, FORCE])
    .addArgument(new Argument("<kind>", "what it does").choices(Object.keys(scheduling.OPERATORS)))
    .addArgument(REGION)
    .argument("[ids...]", "the stores, the source first; or the target region of a merge", ids);
  operator("cancel", "cancel a region's operator", scheduling.cancelOperator).addArgument(REGION);

  const safePoint = group("safe-point", "show what holds back garbage collection");
  safePoint("list", "list the GC safe point and those of services", settings.listSafePoints);
  safePoint("remove <id>", "remove a service's safe point or barrier", settings.removeSafePoint);
  adderTo(ctl, GROUP)("reset-ts", "move timestamps ahead", settings.resetTimestamp, [
    new Option("--allow-early-expiry", "even if values then expire early"),
  ]).argument("<timestamp>", "a timestamp or an ISO 8601 time", parseTimestamp);
}
