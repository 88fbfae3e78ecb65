/** `members`, the subcommands of `member`, and `feature-level`. */
import { LATEST_LEVEL } from "../../../engine/base/features.ts";
import type { Members } from "../../../engine/placement/admin/dashboard-types.ts";
import { printable } from "../../../runtime/printable.ts";
import { plural } from "../../../runtime/text.ts";
import { CommandError, EXIT } from "../../common/failure.ts";
import { pdRequest } from "../../common/pd-http.ts";
import { note, print, table } from "../live/output.ts";
import { withSession } from "../live/session.ts";
import {
  change,
  countdown,
  firstOf,
  notFound,
  type OperateFlags,
  poll,
  read,
  report,
  segment,
  submit,
} from "./api.ts";
import { fetchMembers, ownProblem } from "./probe-members.ts";
import { approve } from "./redundancy.ts";

interface Levels {
  readonly level: number;
  readonly nodes: readonly { kind: string; id: number; name: string; supports: number }[];
}

/** As the member that answers sees them, so it works without a quorum. */
export async function listMembers(flags: OperateFlags): Promise<void> {
  const members = await withSession(flags, async ({ connection }) => {
    const reply = await pdRequest<Members>(connection, "/dashboard/api/members");
    return Promise.all(
      reply.members.map(async (one) => ({
        ...one,
        problem: one.problem ?? (await ownProblem(connection, one.url)),
      })),
    );
  });
  print(flags, { members }, () =>
    table(members, {
      NAME: ({ name }) => name,
      URL: ({ url }) => url || "-",
      STATE: ({ problem, leader }) => problem ?? (leader ? "leader" : "follower"),
      ...(members.some(({ priority }) => priority !== undefined) && {
        PRIORITY: ({ priority = 0 }) => priority,
      }),
    }),
  );
}

export async function removeMember(name: string, flags: OperateFlags): Promise<void> {
  const path = `members/name/${segment(name)}`;
  const left = countdown(flags);
  const { others, hasLed, approval } = await withSession(flags, async (session) => {
    const members = await fetchMembers(session);
    const rest = members.filter((member) => member.name !== name);
    if (rest.length === members.length) notFound(`member ${name}`);
    const approved = await approve(session, flags, `remove member ${name}`, {
      type: "remove_member",
      member: name,
    });
    await change(session, "DELETE", path);
    return { others: rest, hasLed: rest.every(({ isLeader }) => !isLeader), approval: approved };
  });
  if (others.length < 3)
    note(
      flags,
      `warning: with ${plural(others.length, "member")}, none may fail until another joins`,
    );
  // `--pd` may name only the removed member.
  const scheme = flags.pd.includes("https:") ? "https://" : "";
  const pd = others.flatMap(({ address }) => (address === "" ? [] : [scheme + address])).join();
  const progress = await poll({ ...left(), pd }, async (session) => {
    // Another leader has applied the removal, so the name would be that of a replacement.
    const isDone = !hasLed || (await fetchMembers(session)).every((one) => one.name !== name);
    return { isDone, text: "no other member leads yet" };
  });
  const pending = progress.isDone ? "" : `; ${progress.text}`;
  report(flags, { isDone: progress.isDone, text: `member ${name} removed${pending}` }, approval);
}

export async function transferLeader(name: string | undefined, flags: OperateFlags): Promise<void> {
  const { members } = await withSession(flags, ({ connection }) =>
    pdRequest<Members>(connection, "/dashboard/api/members"),
  );
  await (name === undefined
    ? submit(flags, "another member leads", "POST", "leader/resign")
    : submit(flags, `member ${name} leads`, "POST", `leader/transfer/${segment(name)}`));
  const targets = members.filter((one) => (name === undefined ? !one.leader : one.name === name));
  const reached = Math.max(...targets.map(({ priority = 0 }) => priority));
  const [higher] = members
    .filter(({ priority = 0, reachable }) => reachable && priority > reached)
    .sort((a, b) => (b.priority ?? 0) - (a.priority ?? 0));
  if (higher !== undefined)
    note(
      flags,
      `warning: member ${printable(higher.name)} has a higher leader priority, and will take over`,
    );
}

export const setLeaderPriority = (
  name: string,
  priority: number,
  flags: OperateFlags,
): Promise<void> =>
  submit(
    flags,
    `member ${name} has leader priority ${priority}`,
    "POST",
    `members/name/${segment(name)}`,
    {
      "leader-priority": priority,
    },
  );

const nodeName = ({ kind, id, name }: Levels["nodes"][number]): string =>
  kind === "store" ? `store ${id} at ${name}` : `member ${name}`;

/** `--wait` waits for the level of this build. */
export async function featureLevel(flags: OperateFlags): Promise<void> {
  const found = await poll(flags, async (session) => {
    const levels = await read<Levels>(session, "feature-level");
    const old = levels.nodes.filter(({ supports }) => supports < LATEST_LEVEL);
    const cause =
      old.length === 0
        ? "the placement leader has not raised it yet"
        : `${firstOf(old.map(nodeName)).join(", ")}: an older release, a lower max-feature-level, or not running`;
    const text = `level ${levels.level} is below ${LATEST_LEVEL}: ${cause}`;
    return { isDone: levels.level >= LATEST_LEVEL, text, levels };
  });
  if ("isUnknown" in found) throw new CommandError(EXIT.unavailable, found.text);
  if (!found.isDone && flags.wait !== undefined) {
    process.exitCode = EXIT.negative;
    note(flags, printable(found.text));
  }
  const { level, nodes } = found.levels;
  print(flags, { level, latest: LATEST_LEVEL, nodes }, () => [
    `feature level ${level}; this build supports ${LATEST_LEVEL}`,
    "",
    ...table(nodes, {
      NODE: nodeName,
      SUPPORTS: ({ supports }) => supports,
    }),
  ]);
}
