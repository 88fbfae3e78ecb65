/**
 * Member removal, leader transfers and priorities, and the progress of an upgrade. These run on the
 * leader.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { allows } from "../../engine/base/features.ts";
import * as engine from "../../engine/placement/index.ts";
import type { Member } from "../../engine/placement/index.ts";
import { readClocks } from "../../runtime/clock.ts";
import { json, type Page } from "../../runtime/http/server.ts";
import { type ApiContext, changePolicy, type Resource } from "./context.ts";
import { bodyOf, integer, record, unsigned } from "./input.ts";

type Admin = Pick<ApiContext, "driver" | "order">;

export function memberChangeRoutes(api: ApiContext): Resource {
  const members = (): readonly Member[] => engine.membersOf(api.driver.state);
  const named = (name: string): Member | undefined => members().find((one) => one.name === name);
  const transfer = async (to: Member | undefined, done: string): Promise<Page> => {
    const problem = await transferLeader(api, to);
    return problem === undefined ? json(done) : refusal(problem);
  };
  return {
    "DELETE /members/name/*": (name) => remove(api, named(name), name),
    "DELETE /members/id/*": (text) => {
      const id = unsigned(text, "the member id");
      return remove(
        api,
        members().find((one) => one.id === id),
        text,
      );
    },
    "POST /members/name/*": (name, _, request) => {
      const member = named(name)?.id;
      if (member === undefined) return unknownMember(name);
      const body = record(bodyOf(request), "the request body", ["leader-priority"]);
      const priority = integer(body["leader-priority"], "leader-priority");
      // Tools set the default, also while an upgrade keeps the feature level down.
      const { level } = api.driver.state.catalog;
      if (priority === 0 && !allows(level, "leader_priorities")) return json("success");
      return changePolicy(api, [{ type: "set_leader_priority", member, priority }], "success");
    },
    "POST /leader/resign": () => transfer(undefined, "The resign command is submitted."),
    "POST /leader/transfer/*": (name) => {
      const member = named(name);
      return member === undefined
        ? unknownMember(name)
        : transfer(member, "The transfer command is submitted.");
    },
    "GET /feature-level": () => {
      const { state } = api.driver;
      const nodes = engine
        .supportedLevels(state, readClocks().monotonicMs)
        .map(({ kind, id, level }) => {
          const name =
            kind === "member"
              ? members().find((one) => one.id === id)?.name
              : state.catalog.stores.find((one) => one.id === id)?.address;
          return { kind, id, name, supports: level };
        });
      return json({ level: state.catalog.level, nodes });
    },
  };
}

/** Resolves when another member leads, or to the reason why none does. */
export async function transferLeader(api: Admin, to?: Member): Promise<string | undefined> {
  const { driver } = api;
  const own = driver.state.config.id;
  if (to?.id === own) return undefined;
  const problem = await api.order({ type: "transfer_leadership", ...(to && { to: to.id }) });
  if (problem !== undefined) return problem;
  const moved = await waitFor(api, () => (engine.leaderOf(driver.state)?.id ?? own) !== own);
  return moved ? undefined : "the leader transfer timed out";
}

async function remove(api: Admin, member: Member | undefined, label: string): Promise<Page> {
  if (member === undefined) return unknownMember(label);
  const problem = await api.order({ type: "remove_member", member: member.id, running: true });
  return problem === undefined ? json(`removed, pd: ${label}`) : refusal(problem);
}

async function waitFor({ driver }: Admin, condition: () => boolean): Promise<boolean> {
  const deadline = performance.now() + 2 * driver.state.config.raft.electionMs;
  while (!condition() && performance.now() < deadline) await sleep(10);
  return condition();
}

const unknownMember = (label: string): Page => json(`not found, pd: ${label}`, 404);
const refusal = (problem: string): Page => json(problem, problem === engine.NOT_LEADER ? 503 : 400);
