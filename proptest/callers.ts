/** Finds the user's call site in a stack trace. */
import { isAbsolute, normalize, relative, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { withSourceLines } from "./source-lines.ts";

export interface Caller {
  /** The Node function that was called, such as `readFile()`. */
  readonly called: string;
  /** The innermost user frame, or a library frame if there is none. */
  readonly line: string | undefined;
  /** The package that made the call. */
  readonly library: string | undefined;
  /** True if Rutile's client for real clusters made the call. */
  readonly isOurs: boolean;
  /** True if a mock of `node:http` made the call, itself or through other packages. */
  readonly isHttpMock: boolean;
}

interface Frame {
  readonly name: string;
  readonly file: string;
  readonly place: string;
}

const FRAME =
  /^ *at (?:async )?(?:(.*?) \()?((?:file:\/\/|node:|\/|[A-Za-z]:[\\/]|\\\\).*?)(:\d+:\d+)\)?$/;

const LIBRARY = /.*[\\/]node_modules[\\/]((?:@[^\\/]+[\\/])?[^\\/]+)/;

/** The root directory of this package. */
const PACKAGE = fileURLToPath(new URL("../../", import.meta.url));

/** A file's path within this package. Some test runners report source paths. */
const ownPath = (file: string): string =>
  normalize(file).startsWith(PACKAGE) ? file.slice(PACKAGE.length).replace(/^dist[\\/]/, "") : "";

export const isLibrary = (file: string): boolean => LIBRARY.test(file);

/** Packages that answer `node:http` in memory, with timers and random ids of their own. */
const HTTP_MOCKS = /^(?:nock|msw|@mswjs[\\/]interceptors)$/;

export const isOurs = (file: string): boolean =>
  /^(?:bundle|engine|runtime|client|backup|server|embedded|sim|proptest|scenarios|cli)\b/.test(
    ownPath(file),
  );

/** True for frames of the traps themselves. In the bundle, they share a file with this module. */
const isTrap = (file: string, here: string | undefined): boolean =>
  file === here || /^proptest[\\/](?!scenarios|pages)/.test(ownPath(file));

/** Describes the current call site. */
export function findCaller(): Caller {
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = Number.POSITIVE_INFINITY;
  const { stack = "" } = new Error("who asks?");
  Error.stackTraceLimit = stackTraceLimit;
  const frames = stack.split("\n").flatMap(frameOf);
  const here = frames[0]?.file;
  return callerIn(frames.filter(({ file }) => !isTrap(file, here)));
}

/** V8 formats `stack` when it is first read, which costs far more than capturing it. */
export interface CallStack {
  readonly stack?: string;
}

/**
 * The frames of the recorder and of a subspace come before those of the user. Node's event loop
 * adds a varying number before an asynchronous caller, which must not change a report.
 */
const CAPTURED_FRAMES = 32;
const SHOWN_FRAMES = 2;

export const captureStack = (): CallStack => captureFrames(CAPTURED_FRAMES);

export function captureFrames(frames: number): CallStack {
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = frames;
  const captured = new Error("a call of a client");
  Error.stackTraceLimit = stackTraceLimit;
  return captured;
}

/** A line of the user's code, such as `shop.ts:12`, and the name of its function, if it has one. */
export interface Place {
  readonly name: string | undefined;
  readonly line: string;
}

export const placeText = ({ name, line }: Place): string =>
  name === undefined ? line : `${name} (${line})`;

/** The user's line and its caller, because the line may be in a helper that all code shares. */
export function sourceOf(stack: CallStack): string | undefined {
  const places = placesOf(stack).slice(0, SHOWN_FRAMES);
  return places.length === 0 ? undefined : places.map(placeText).join(", called from ");
}

/** The user's lines in a stack, innermost first. */
export function placesOf({ stack = "" }: CallStack): Place[] {
  const frames = stack.split("\n").flatMap(frameOf);
  // The first frame is ours. If a bundle has put the user's code into its file, no line is known.
  const here = frames[0]?.file;
  const own = frames.filter(({ file }) => file !== here && isUsers(file));
  return own.map(({ name, file, place }) => {
    const path = relative(process.cwd(), file);
    const line =
      (path.startsWith("..") || isAbsolute(path) ? file : path) + place.replace(/:\d+$/, "");
    return { name: name === "" || name.includes("<") ? undefined : name, line };
  });
}

const owners = new Map<string, "user" | "package" | "system">();

const ownerOf = (file: string): "user" | "package" | "system" =>
  isUsers(file) ? "user" : file.startsWith("node:") || isOurs(file) ? "system" : "package";

/**
 * The user's lines in the current stack, each once, and those of a package that makes the call for
 * them. The stack is not formatted, which would be slow.
 */
export function callPath(): string {
  const { stackTraceLimit } = Error;
  const prepare: unknown = Reflect.get(Error, "prepareStackTrace");
  Error.stackTraceLimit = Number.POSITIVE_INFINITY;
  Error.prepareStackTrace = (_, sites) => {
    const lines = new Set<string>();
    let isBelowUser = true;
    for (const site of sites) {
      const url = scriptOf(site);
      const owner = owners.getOrInsertComputed(url, () => ownerOf(pathOf(url)));
      if (owner === "user") isBelowUser = false;
      if (owner === "user" || (owner === "package" && isBelowUser))
        lines.add(`${url}:${site.getLineNumber()}:${site.getColumnNumber()}`);
    }
    return [...lines].join();
  };
  const { stack = "" } = new Error("a call of a client");
  Error.stackTraceLimit = stackTraceLimit;
  Reflect.set(Error, "prepareStackTrace", prepare);
  return stack;
}

/** The file that is calling `callee`. Code without a file counts as in the working directory. */
export function fileOfCaller(callee: (...args: never[]) => unknown): string {
  const { stackTraceLimit } = Error;
  const prepare: unknown = Reflect.get(Error, "prepareStackTrace");
  Error.stackTraceLimit = CAPTURED_FRAMES;
  Error.prepareStackTrace = (_, sites) =>
    sites.map((site) => pathOf(scriptOf(site))).find(isAbsolute);
  const captured: CallStack = {};
  Error.captureStackTrace(captured, callee);
  const { stack: file = resolve("[eval]") } = captured;
  Error.stackTraceLimit = stackTraceLimit;
  Reflect.set(Error, "prepareStackTrace", prepare);
  return file;
}

const scriptOf = (site: NodeJS.CallSite): string =>
  site.getFileName() ?? site.getScriptNameOrSourceURL() ?? "node:";

const pathOf = (url: string): string => (url.startsWith("file://") ? fileURLToPath(url) : url);

function frameOf(line: string): Frame[] {
  const [, name = "", url, place = ""] = FRAME.exec(withSourceLines(line)) ?? [];
  if (url === undefined) return [];
  return [{ name, file: pathOf(url), place }];
}

function callerIn(frames: readonly Frame[]): Caller {
  const first = frames.findIndex(({ file }) => !file.startsWith("node:"));
  const caller = frames[first];
  const user = frames.find(({ file }) => isUsers(file)) ?? caller;
  const inner = first === -1 ? frames : frames.slice(0, first);
  const loads = inner.some(({ file }) => file.startsWith("node:internal/modules/"));
  const called = inner.at(-1)?.name.replace(/ \[as .*/, "");
  const end = frames.findIndex(({ file }) => !file.startsWith("node:") && !isLibrary(file));
  const libraries = (end === -1 ? frames : frames.slice(0, end)).map(
    ({ file }) => LIBRARY.exec(file)?.[1] ?? "",
  );
  const isOwn = isOurs(caller?.file ?? "");
  return {
    called: loads ? "import()" : `${called || "a call"}()`,
    line: user === undefined ? undefined : `${user.file}${user.place}`,
    library: LIBRARY.exec(caller?.file ?? "")?.[1],
    isOurs: isOwn,
    isHttpMock: !isOwn && libraries.some((name) => HTTP_MOCKS.test(name)),
  };
}

const isUsers = (file: string): boolean =>
  !file.startsWith("node:") && !isLibrary(file) && !isOurs(file);
