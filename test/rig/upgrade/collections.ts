/** The collections in the embedded database `collections` of each release since 0.12.0. */
import { z } from "zod";
import { type ModuleName, moduleOf } from "../../../bench/released.ts";
import type * as Client from "../../../client/index.ts";
import type * as Embedded from "../../../embedded/index.ts";

/** The libraries of a release or of this build. */
export type Libraries = Pick<typeof Client, "collection" | "codecs"> &
  Pick<typeof Embedded, "open">;

type User = { email: string; team: string | null; age: number };
type Session = { token: string; user: number };
type Users<Indexes> = Client.Collection<readonly [number], User, User, Indexes>;
type ReadyIndexes = { byEmail: readonly [string]; byTeam: readonly [string] };

export interface Collections {
  readonly usersWithoutAge: Users<ReadyIndexes>;
  /** The build of `byAge` was interrupted after its first batch. */
  readonly users: Users<ReadyIndexes & { byAge: readonly [number] }>;
  /** The session `short` expires after `SESSION_MS`, and `lasting` never does. */
  readonly sessions: Client.Collection<
    readonly [string],
    Session,
    Session,
    { byToken: readonly [string]; byUser: readonly [number] }
  >;
}

/** More than one batch of a build, so that a build can stop halfway. */
export const USER_COUNT = 400;
export const SESSION_MS = 3_600_000;

/** Every fifth user has no team, and so no entry in `byTeam`. */
export const userOf = (id: number): User => ({
  email: `user${id}@example.com`,
  team: id % 5 === 0 ? null : `team ${id % 3}`,
  age: 20 + (id % 50),
});

const USER = z.object({ email: z.string(), team: z.string().nullable(), age: z.number() });
const SESSION = z.object({ token: z.string(), user: z.number() });

export function collectionsOf({ collection, codecs }: Libraries): Collections {
  const users = { key: ["integer"], value: USER } as const;
  const ready = {
    byEmail: { key: ["string"], of: (user: User) => [user.email] as const, unique: true },
    byTeam: {
      key: ["string"],
      of: (user: User) => (user.team === null ? undefined : ([user.team] as const)),
    },
  } as const;
  const byAge = { key: ["integer"], of: (user: User) => [user.age] as const } as const;
  return {
    usersWithoutAge: collection("users", { ...users, indexes: ready }),
    users: collection("users", { ...users, indexes: { ...ready, byAge } }),
    sessions: collection(["app", 1], {
      key: ["string"],
      value: codecs.msgpack(SESSION),
      version: 2,
      migrations: { 2: (old) => old },
      indexes: {
        byToken: { key: ["string"], of: (session) => [session.token], unique: true },
        byUser: { key: ["integer"], of: (session) => [session.user] },
      },
    }),
  };
}

/** `facts.json` */
export interface CollectionFacts {
  readonly writtenMs: number;
  /** The records that the interrupted build has done. */
  readonly built: number;
}

export async function librariesOf(cli: string): Promise<Libraries> {
  const load = (name: ModuleName): Promise<object> => import(moduleOf(cli, name).href);
  return { ...(await load("client")), ...(await load("embedded")) } as Libraries;
}

export async function writeCollections(
  libraries: Libraries,
  directory: string,
): Promise<CollectionFacts> {
  const { usersWithoutAge, users, sessions } = collectionsOf(libraries);
  const { client, close } = await libraries.open(directory);
  await client.transaction(async (t) => {
    for (let id = 0; id < USER_COUNT; id++) await usersWithoutAge.insert(t, [id], userOf(id));
  });
  await sessions.put(client, ["lasting"], { token: "a", user: 1 });
  await sessions.put(client, ["short"], { token: "b", user: 1 }, { expireInMs: SESSION_MS });
  let built = 0;
  const interruption = new Error("interrupted");
  const onProgress = ({ records }: Client.BuildProgress): never => {
    built = records;
    throw interruption;
  };
  await users.indexes.byAge.build(client, { onProgress }).catch((error: unknown) => {
    if (error !== interruption) throw error;
  });
  await close();
  return { writtenMs: Date.now(), built };
}
