/**
 * Where clients reach the other members of the placement driver. Members are configured with each
 * other's peer URLs alone; each tells its client URLs on its peer port, and is asked until it did.
 */
import { fetchText } from "../http/client.ts";
import { json } from "../http/server.ts";
import type { Answer } from "../http/server.ts";
import { clientTls } from "../network/tls.ts";
import type { NodeTls } from "../network/tls.ts";

/** Where a member says who it is. */
export const MEMBER_PATH = "/rutile/member";

export interface MemberDirectory {
  /** What is known of the member with this name; empty where it has not answered yet. */
  clientUrls(name: string): readonly string[];
  /** Whether the member answered when it was last asked. This one always does. */
  answers(name: string): boolean;
  stop(): void;
}

interface Known {
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
}

const ASK_EVERY_MS = 500;
const REFRESH_EVERY_MS = 3000;
const ASK_WITHIN_MS = 1000;
const MAX_PAGE_BYTES = 1 << 20;

export const memberAnswer =
  (name: string, clientUrls: readonly string[]): Answer =>
  () =>
    json({ name, client_urls: clientUrls });

export function createMemberDirectory(
  self: string,
  clientUrls: readonly string[],
  members: () => readonly Known[],
  tls: NodeTls | undefined,
): MemberDirectory {
  const known = new Map<string, readonly string[]>([[self, clientUrls]]);
  let answering = new Set([self]);
  let refreshedAt = 0;
  let timer: NodeJS.Timeout | undefined;
  let stopped = false;
  const refresh = async (): Promise<void> => {
    const others = members().filter(({ name }) => name !== self);
    const isDue = performance.now() - refreshedAt >= REFRESH_EVERY_MS;
    if (isDue || others.some(({ name }) => !answering.has(name))) await askAll(others);
    if (stopped) return;
    timer = setTimeout(() => void refresh(), ASK_EVERY_MS);
    timer.unref();
  };
  const askAll = async (others: readonly Known[]): Promise<void> => {
    refreshedAt = performance.now();
    const answered = new Set([self]);
    await Promise.all(
      others.map(async ({ name, peerUrls }) => {
        for (const url of peerUrls) {
          const urls = await askMember(url, name, tls);
          if (urls === undefined) continue;
          known.set(name, urls);
          answered.add(name);
        }
      }),
    );
    answering = answered;
  };
  void refresh();
  return {
    clientUrls: (name) =>
      known.get(name) ?? members().find((one) => one.name === name)?.clientUrls ?? [],
    answers: (name) => answering.has(name),
    stop() {
      stopped = true;
      clearTimeout(timer);
    },
  };
}

/** Undefined where the member does not answer, or is another one. */
async function askMember(
  url: string,
  name: string,
  tls: NodeTls | undefined,
): Promise<readonly string[] | undefined> {
  try {
    const said = JSON.parse(await pageAt(url, MEMBER_PATH, tls)) as {
      name?: unknown;
      client_urls?: unknown;
    };
    if (said.name !== name || !Array.isArray(said.client_urls)) return undefined;
    return said.client_urls.filter((item): item is string => typeof item === "string");
  } catch {
    // It is down or is starting; it will be asked again.
    return undefined;
  }
}

/** The body of a member's reply, whatever its status. */
export async function pageAt(
  url: string,
  path: string,
  tls: NodeTls | undefined,
  timeoutMs: number = ASK_WITHIN_MS,
): Promise<string> {
  const call = { path, tls: tls && clientTls(tls), timeoutMs, maxBytes: MAX_PAGE_BYTES };
  return (await fetchText(url, call)).text;
}
