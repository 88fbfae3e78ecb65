// The code with which the package refuses an older Node. The build writes the version of
// package.json into it, so a start reads no file and loads no module for it.

/**
 * `refuse` makes a statement from the expression of the message. Bun and Deno report the version of
 * the Node that they imitate, which says little about them.
 */
function nodeCheck({ engines }, refuse) {
  const [, major, minor] = /^>=(\d+)\.(\d+)$/.exec(engines.node);
  const message = `"Rutile needs Node.js ${major}.${minor} or later, but this is " + node`;
  return `{
  const { node, bun, deno } = process.versions, [major, minor] = node.split(".");
  if (!bun && !deno && (major - ${major} || minor - ${minor}) < 0)
    ${refuse(message)}
}`;
}

/** For the top of every file of the bundle, because any of them may be the first that runs. */
export const libraryCheck = (manifest) =>
  nodeCheck(manifest, (message) => `throw new Error(${message});`);

/** For the command, before it imports the bundle, which an older Node may not be able to link. */
export const commandCheck = (manifest) =>
  nodeCheck(manifest, (message) => `console.error("error: " + ${message}), process.exit(1);`);
