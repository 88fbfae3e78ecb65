/**
 * Loads collections from the user's own file. They may come from the project's copy of the package,
 * because a collection accepts the client of any copy of its release.
 */
import { existsSync, statSync } from "node:fs";
import { ClientError } from "../../client/core/errors.ts";
import { endAfterCommand } from "../common/command-line.ts";
import { importUserModule } from "../common/user-module.ts";
import type { Collection } from "../../client/collections/collection.ts";
import { type Declaration, declarationOf } from "../../client/collections/declaration.ts";
import type { KeyTypes } from "../../client/collections/types.ts";
import { isPlain } from "../../client/typed/fields.ts";
import type { StandardSchema } from "../../client/typed/schema.ts";
import { rangeOfSubspace } from "../../client/typed/subspace-range.ts";
import { problemOf } from "../../runtime/problem.ts";
import { RUTILE_VERSION } from "../../runtime/version.ts";
import { CommandError, EXIT } from "../common/failure.ts";
import { RecordJson } from "./json.ts";

type Elements = readonly unknown[];
type JsonSchema = Record<string, unknown>;

export interface LoadedCollection {
  /** The name of its export. */
  readonly name: string;
  readonly collection: Collection<Elements, unknown, unknown, Record<string, Elements>>;
  readonly declaration: Declaration;
  readonly keyTypes: KeyTypes;
  readonly schema: StandardSchema | undefined;
  /** Of the schema's input, if its library offers one. A type that JSON lacks is `{}` there. */
  readonly jsonSchema: () => JsonSchema | undefined;
  readonly json: RecordJson;
}

/** How Zod and ArkType are told to describe a date or the like as any value. */
const LIBRARY_OPTIONS = { unrepresentable: "any", fallback: (): JsonSchema => ({}) };

/** `reference` is `FILE#EXPORT`, or a `FILE` that exports one collection. */
export async function loadCollection(reference: string): Promise<LoadedCollection> {
  const all = await loadCollections(reference);
  if (all.length === 1) return all[0]!;
  const choices = all.map(({ name }) => `${reference}#${name}`).join(", ");
  return refuse(`${reference} exports several collections: choose among ${choices}`);
}

/**
 * The collection `FILE#EXPORT`, or all that `FILE` exports. They may be fields of an exported
 * object, as in CommonJS.
 */
export async function loadCollections(reference: string): Promise<readonly LoadedCollection[]> {
  const { path, wanted } = partsOf(reference);
  const exported = withFields(await exportsOf(path));
  const isWanted = (name: string): boolean => name === (wanted ?? name);
  const chosen = exported.filter(([name]) => isWanted(name));
  const foreign = chosen.find(([, value]) => isOfOtherRelease(value));
  if (foreign !== undefined) {
    refuse(
      `${path}#${foreign[0]} is a collection of another release than this command's, ${RUTILE_VERSION}: ` +
        "run the project's own command, npx rutile, in its folder. Before 0.14.0, first upgrade its package",
    );
  }
  const found = collectionsAmong(chosen);
  if (found.length > 0) return found;
  const names = collectionsAmong(exported).map(({ name }) => name);
  const has = names.length === 0 ? "no collection" : `these collections: ${names.join(", ")}`;
  if (wanted === undefined) return refuse(`${path} exports ${has}`);
  const isSubspace = rangeOfSubspace(chosen[0]?.[1]) !== undefined;
  const problem =
    chosen.length === 0 ? "does not exist" : `is ${isSubspace ? "a subspace" : "no collection"}`;
  return refuse(`${reference} ${problem}; the file exports ${has}`);
}

/** For `catch`. An error that tells a program to build an index gets the command that does so. */
export const namingMigrate =
  (reference: string) =>
  (error: unknown): never => {
    if (error instanceof ClientError && error.message.includes(".build(client)"))
      error.message += ` (or run rutile ctl migrate ${partsOf(reference).path})`;
    throw error;
  };

/** The name of a file may have a `#` too. */
function partsOf(reference: string): { readonly path: string; readonly wanted?: string } {
  const at = existsSync(reference) ? -1 : reference.lastIndexOf("#");
  return at < 0
    ? { path: reference }
    : { path: reference.slice(0, at), wanted: reference.slice(at + 1) };
}

type Export = readonly [name: string, value: unknown];

/** What the file prints goes to standard error, so that it does not mix with a result. */
async function exportsOf(path: string): Promise<readonly Export[]> {
  if (path === "") refuse("the name of the collection's file is empty: give FILE#EXPORT");
  const { stdout, stderr } = process;
  const write: unknown = Reflect.get(stdout, "write");
  try {
    if (!statSync(path).isFile()) throw new Error("it is not a file");
    endAfterCommand();
    stdout.write = stderr.write.bind(stderr);
    return Object.entries(await importUserModule(path));
  } catch (error) {
    const isOfImport = error instanceof Error && error.cause !== undefined;
    return refuse(`cannot load ${path}: ${isOfImport ? error.message : problemOf(error)}`);
  } finally {
    Reflect.set(stdout, "write", write);
  }
}

/** Adds the fields of exported objects, as `db.items`, or as `items` for the default export. */
function withFields(exported: readonly Export[]): readonly Export[] {
  const fields = exported.flatMap(([name, value]) =>
    Object.entries(isPlain(value) ? Object.getOwnPropertyDescriptors(value) : {}).map(
      ([field, property]): Export => [
        name === "default" ? field : `${name}.${field}`,
        // TypeScript compiles the exports of CommonJS to getters. Others may have effects.
        name === "default" ? Reflect.get(value as object, field) : property.value,
      ],
    ),
  );
  return [...exported, ...fields];
}

const isOfOtherRelease = (value: unknown): boolean =>
  declarationOf(value) === undefined &&
  rangeOfSubspace(value) !== undefined &&
  "dropIndex" in (value as object);

/** A collection with several names has its first. */
function collectionsAmong(exported: readonly Export[]): readonly LoadedCollection[] {
  const found = new Map<Declaration, LoadedCollection>();
  for (const [name, value] of exported) {
    const declaration = declarationOf(value);
    if (declaration === undefined || found.has(declaration)) continue;
    const { schema, declared } = declaration;
    found.set(declaration, {
      name,
      collection: value as LoadedCollection["collection"],
      declaration,
      keyTypes: declared.key,
      schema,
      jsonSchema: () => jsonSchemaOf(schema),
      json: new RecordJson(declaration),
    });
  }
  return [...found.values()];
}

/**
 * Through the interface Standard JSON Schema, whose converter throws for what it cannot describe.
 */
function jsonSchemaOf(schema: StandardSchema | undefined): JsonSchema | undefined {
  const standard = schema?.["~standard"] as
    { readonly jsonSchema?: { readonly input: (options: object) => JsonSchema } } | undefined;
  try {
    return standard?.jsonSchema?.input({
      target: "draft-2020-12",
      libraryOptions: LIBRARY_OPTIONS,
    });
  } catch {
    return undefined;
  }
}

function refuse(message: string): never {
  throw new CommandError(EXIT.usage, message);
}
