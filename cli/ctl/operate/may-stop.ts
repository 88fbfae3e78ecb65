/** `may-stop`: whether all regions and the placement driver keep a quorum without some nodes. */
import { EXIT } from "../../common/failure.ts";
import { usage } from "../live/input.ts";
import { print } from "../live/output.ts";
import type { Session } from "../live/session.ts";
import { firstOf, type OperateFlags, poll, type Progress } from "./api.ts";
import { select, type Selection } from "./nodes.ts";
import { fetchMembers } from "./probe-members.ts";
import { decide } from "./redundancy.ts";
import { allStores } from "./survey.ts";

interface Verdict extends Progress, Selection {
  readonly reasons: readonly string[];
}

export async function mayStop(names: readonly string[], flags: OperateFlags): Promise<void> {
  const verdict = await poll(flags, (session) => check(session, names));
  if ("isUnknown" in verdict) {
    process.exitCode = EXIT.unavailable;
    print(flags, { mayStop: false, reasons: [verdict.text] }, () => [
      "cannot tell",
      `  ${verdict.text}`,
    ]);
    return;
  }
  const { isDone, stores, members, reasons } = verdict;
  const nodes = [...stores.map((id) => `store ${id}`), ...members.map((name) => `member ${name}`)];
  if (!isDone) process.exitCode = EXIT.negative;
  print(flags, { mayStop: isDone, stores, members, reasons }, () => [
    `${isDone ? "yes" : "no"}: ${nodes.join(", ")} may ${isDone ? "" : "not "}be stopped now`,
    ...reasons.map((reason) => `  ${reason}`),
  ]);
}

async function check(session: Session, names: readonly string[]): Promise<Verdict> {
  const allMembers = await fetchMembers(session);
  const known = await allStores(session);
  const selections = names.map((name) => {
    const found = select(name, known, allMembers);
    return found.stores.length + found.members.length > 0
      ? found
      : usage(`no store or member is named ${name}: see rutile ctl stores and rutile ctl members`);
  });
  const stores = [...new Set(selections.flatMap((one) => one.stores))];
  const members = [...new Set(selections.flatMap((one) => one.members))];
  const { objections } = await decide(session, { type: "stop", stores, members });
  const reasons = firstOf(objections.map(({ text }) => text));
  return { isDone: reasons.length === 0, text: reasons[0] ?? "", stores, members, reasons };
}
