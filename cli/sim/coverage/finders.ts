/**
 * Recognises functions, rules, error branches and limits by their syntax and names, so that a new
 * one needs no registration. Each has a *witness*: the code that runs when it is reached.
 */
import type { AnyNode } from "acorn";

export type PlaceKind = "function" | "rule" | "error" | "limit";

/** The nodes from the program down to the node in question. */
export type Path = readonly AnyNode[];

/** Undefined if the node is no such place; `unknown` if it is one without a witness. */
type Finder = (path: Path) => AnyNode | "unknown" | undefined;

export const FINDERS: Readonly<Record<PlaceKind, Finder>> = {
  function: (path) => (isFunction(path.at(-1)!) ? path.at(-1) : undefined),
  rule: findRule,
  error: findError,
  limit: findLimit,
};

export const isFunction = ({ type }: AnyNode): boolean =>
  type === "ArrowFunctionExpression" ||
  type === "FunctionDeclaration" ||
  type === "FunctionExpression";

const REPORTS = /^(violated|\w+Violated|fail)$/;
const JUDGES = /^(verify|expect)$/;
const ERRORS =
  /^(refuse|reject|corrupt|invalid|misuse|fail|serverIsBusy|regionError)|^(?!is|has)\w+(Error|Failure|Refusal)$/;
const LIMITS =
  /^(MAX|MOST)_|_(AT_ONCE|PER_TICK)$|^(max|soft|hard)[A-Z]|^(quota|reply|memory|line|reserve|store|region)Bytes$/;
/** The largest values of types, and variables. */
const NO_LIMITS = /^MAX_(TIMESTAMP|SAFE_INTEGER|[UI]\d+)$|^max(Ts|CommitTs|Id|Version|Level)$/;

/**
 * A rule reports a violation, or gives a sentence that describes one. Its precondition has held if
 * the last condition on the way there was evaluated.
 */
function findRule(path: Path): AnyNode | undefined {
  const node = path.at(-1)!;
  if (!isReport(node, path.at(-2))) return JUDGES.test(calleeOf(node)) ? node : undefined;
  if (path.slice(0, -1).some((outer, i) => isReport(outer, path[i - 1]))) return undefined;
  for (let i = path.length - 2; i >= 0 && !isFunction(path[i]!); i--) {
    const guard = guardIn(path[i]!, path[i + 1]!);
    if (guard !== undefined) return guard;
  }
  return undefined;
}

function isReport(node: AnyNode, parent: AnyNode | undefined): boolean {
  if (node.type !== "CallExpression")
    return isSentence(node) && /^(Return|Yield|Conditional|Logical)/.test(parent?.type ?? "");
  const name = calleeOf(node);
  return REPORTS.test(name) || (name === "verify" && isSentence(node.arguments[2]));
}

function isSentence(node: AnyNode | undefined): boolean {
  const words = /^\S+ \S+ \S/;
  if (node?.type === "Literal") return words.test(String(node.value));
  return (
    node?.type === "TemplateLiteral" &&
    words.test(node.quasis.map(({ value }) => value.raw).join("x"))
  );
}

/** The last condition by which `outer` decides whether `inner` runs. */
function guardIn(outer: AnyNode, inner: AnyNode): AnyNode | undefined {
  if (isBranching(outer) && inner !== outer.test)
    return lastOperand(outer.test, inner === outer.consequent ? "&&" : "||");
  if (outer.type === "LogicalExpression" && inner === outer.right)
    return lastOperand(outer.left, outer.operator);
  if (outer.type === "ForOfStatement") return outer.right;
  if (outer.type !== "BlockStatement") return undefined;
  const exit = outer.body.findLast((one) => one.end <= inner.start && isEarlyExit(one));
  return exit?.type === "IfStatement" ? lastOperand(exit.test, "||") : undefined;
}

const lastOperand = (test: AnyNode, operator: string): AnyNode =>
  test.type === "LogicalExpression" && test.operator === operator ? test.right : test;

function findError(path: Path): AnyNode | undefined {
  const node = path.at(-1)!;
  if (!isError(node) || path.slice(path.findLastIndex(isFunction), -1).some(isError))
    return undefined;
  return node.type === "CatchClause" ? node.body : node;
}

function isError(node: AnyNode): boolean {
  if (node.type === "CatchClause" || node.type === "ThrowStatement") return true;
  if (node.type !== "ObjectExpression") return ERRORS.test(calleeOf(node));
  return node.properties.some(
    (one) =>
      one.type === "Property" &&
      nameOf(one.key) === "ok" &&
      one.value.type === "Literal" &&
      one.value.value === false,
  );
}

/** A comparison with a limit. The limit has bound if the branch for too large a value has run. */
function findLimit(path: Path): ReturnType<Finder> {
  const node = path.at(-1)!;
  if (node.type !== "BinaryExpression" || !/^([<>]=?|===)$/.test(node.operator)) return undefined;
  const name = nameOf(node.right);
  if (!LIMITS.test(name) || NO_LIMITS.test(name)) return undefined;
  const at = path.findLastIndex((one) => one !== node && one.type !== "LogicalExpression");
  const [block, outer, test] = [path[at - 1], path[at]!, path[at + 1]];
  if (!isBranching(outer) || outer.test !== test) return "unknown";
  if (!node.operator.startsWith("<")) return outer.consequent;
  const next =
    isEarlyExit(outer) && block?.type === "BlockStatement"
      ? block.body.find(({ start }) => start >= outer.end)
      : undefined;
  return outer.alternate ?? next ?? "unknown";
}

const isBranching = (
  node: AnyNode,
): node is Extract<AnyNode, { type: "IfStatement" | "ConditionalExpression" }> =>
  node.type === "IfStatement" || node.type === "ConditionalExpression";

function isEarlyExit(node: AnyNode): boolean {
  if (node.type !== "IfStatement") return false;
  const { consequent } = node;
  const last = consequent.type === "BlockStatement" ? consequent.body.at(-1) : consequent;
  return /^(Return|Continue|Break|Throw)/.test(last?.type ?? "");
}

const calleeOf = (node: AnyNode): string =>
  node.type === "CallExpression" ? nameOf(node.callee) : "";

function nameOf(node: AnyNode): string {
  if (node.type === "MemberExpression") return nameOf(node.property);
  return node.type === "Identifier" || node.type === "PrivateIdentifier" ? node.name : "";
}
