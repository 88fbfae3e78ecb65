/**
 * The client URLs and the health of the PD members. Members are configured only with each other's
 * peer URLs. Each serves its client URLs and the problems that it has observed on its peer port,
 * and polls the others for theirs.
 */
import type { StoreLabel as Label } from "../../engine/protocol/gen/metapb.ts";
import { fetchText } from "../../runtime/http/client.ts";
import { json } from "../../runtime/http/server.ts";
import type { Page } from "../../runtime/http/server.ts";
import { clientTls } from "../../runtime/network/tls.ts";
import type { NodeTls } from "../../runtime/network/tls.ts";
import type { MemberProblems } from "./member-problems.ts";

/** The route of `MemberDirectory.page`, on the peer port. */
export const MEMBER_PATH = "/rutile/member";

export interface MemberDirectory {
  /** Empty until the member has answered. */
  clientUrls(name: string): readonly string[];
  /** Undefined until the member has answered, and if it has none. */
  labels(name: string): readonly Label[] | undefined;
  /** The member's peer URLs, corrected if it has moved (`member-locator.ts`). */
  readonly peerUrls: (member: Pick<Member, "name" | "peerUrls">) => readonly string[];
  /** Whether the member answered the last poll. Always true of this member. */
  answers(name: string): boolean;
  /** Why the member cannot count towards a quorum, by its own report or another member's. */
  problem(name: string): string | undefined;
  /** Resolves after a poll of all others that began after this call. */
  poll(): Promise<void>;
  page(): Page;
  stop(): void;
}

interface Member {
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
}

/** What a member's configuration says of it. */
interface Description {
  readonly clientUrls: readonly string[];
  readonly labels: readonly Label[];
}

interface Report extends Description {
  readonly problems: MemberProblems;
}

/** While a member has a problem, and otherwise. */
const FAST_POLL_MS = 500;
const POLL_MS = 3000;
const POLL_TIMEOUT_MS = 1000;
const MAX_PAGE_BYTES = 1 << 20;
const MAX_PROBLEM_LENGTH = 512;

export function createMemberDirectory(
  self: string,
  description: Description,
  members: () => readonly Member[],
  localProblems: () => MemberProblems,
  peerUrls: MemberDirectory["peerUrls"],
  tls: NodeTls | undefined,
): MemberDirectory {
  const described = new Map([[self, description]]);
  /** Holds the results of the last poll, with undefined for a member that did not answer. */
  let reports = new Map<string, Report | undefined>();
  let polledAt = 0;
  let timer: NodeJS.Timeout | undefined;
  let stopped = false;
  const answers = (name: string): boolean => name === self || reports.get(name) !== undefined;
  const problem = (name: string): string | undefined => {
    if (!answers(name)) return "is unreachable";
    const local = localProblems();
    const own = (name === self ? local : reports.get(name)?.problems)?.get(name);
    // A member with a problem of its own may be wrong about the others.
    const others = [...reports].map(([by, report]) =>
      report?.problems.has(by) === false ? report.problems.get(name) : undefined,
    );
    return own ?? local.get(name) ?? others.find((found) => found !== undefined);
  };
  const pollOthers = async (): Promise<void> => {
    polledAt = performance.now();
    const others = members().filter(({ name }) => name !== self);
    const fetching = others.map(async (member) => {
      const report = await fetchReport({ ...member, peerUrls: peerUrls(member) }, tls);
      if (report !== undefined) described.set(member.name, report);
      return [member.name, report] as const;
    });
    reports = new Map(await Promise.all(fetching));
  };
  // One poll runs at a time, and all callers meanwhile share the next.
  let last = Promise.resolve();
  let next: Promise<void> | undefined;
  const poll = (): Promise<void> =>
    (next ??= last =
      last.then(() => {
        next = undefined;
        return pollOthers();
      }));
  const pollIfDue = async (): Promise<void> => {
    const hasProblem = members().some(({ name }) => problem(name) !== undefined);
    if (hasProblem || performance.now() - polledAt >= POLL_MS) await poll();
    if (!stopped) timer = setTimeout(() => void pollIfDue(), FAST_POLL_MS).unref();
  };
  void pollIfDue();
  return {
    clientUrls: (name) =>
      (described.get(name) ?? members().find((one) => one.name === name))?.clientUrls ?? [],
    labels(name) {
      const labels = described.get(name)?.labels;
      return labels?.length === 0 ? undefined : labels;
    },
    peerUrls,
    answers,
    problem,
    poll,
    page() {
      const unreachable = [...reports.keys()]
        .filter((name) => !answers(name))
        .map((name) => [name, `is unreachable from ${self}`] as const);
      const problems = Object.fromEntries([...localProblems(), ...unreachable]);
      const labels = Object.fromEntries(description.labels.map(({ key, value }) => [key, value]));
      return json({ name: self, client_urls: description.clientUrls, labels, problems });
    },
    stop() {
      stopped = true;
      clearTimeout(timer);
    },
  };
}

/** Undefined if the member does not answer, or another one answers at its URLs. */
async function fetchReport(
  { name, peerUrls }: Member,
  tls: NodeTls | undefined,
): Promise<Report | undefined> {
  for (const url of peerUrls) {
    try {
      const page = JSON.parse(await pageAt(url, MEMBER_PATH, tls)) as Record<string, unknown>;
      const clientUrls = page["client_urls"];
      if (page["name"] !== name || !Array.isArray(clientUrls)) continue;
      const problems = Object.entries(page["problems"] ?? {}).map(
        ([member, text]) => [member, String(text).slice(0, MAX_PROBLEM_LENGTH)] as const,
      );
      const labels = Object.entries(page["labels"] ?? {});
      return {
        labels: labels.map(([key, value]) => ({ key, value: String(value) })),
        clientUrls: clientUrls.filter((item) => typeof item === "string"),
        problems: new Map(problems),
      };
    } catch {
      // The member is down or starting. The next poll tries again.
    }
  }
  return undefined;
}

/** The body of a member's reply, whatever its status. */
export async function pageAt(
  url: string,
  path: string,
  tls: NodeTls | undefined,
  timeoutMs: number = POLL_TIMEOUT_MS,
): Promise<string> {
  const call = { path, tls: tls && clientTls(tls), timeoutMs, maxBytes: MAX_PAGE_BYTES };
  return (await fetchText(url, call)).text;
}
