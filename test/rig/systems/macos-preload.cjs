// Makes Node on Linux answer as on macOS: with its name, its error codes and its locks of `open`,
// and without Linux's special files.
const { spawnSync } = require("node:child_process");
const fs = require("node:fs");
const { syncBuiltinESMExports } = require("node:module");
const { Socket } = require("node:net");

const [O_SHLOCK, O_EXLOCK] = [0x10, 0x20];
const ONLY_LINUX = /^\/(proc|sys|dev\/full|dev\/shm)(\/|$)/;
const CALLS = "access exists lstat open readdir readFile readlink realpath stat statfs unlink";
/** By the system call and Linux's code: for a full backlog, and for a directory. */
const CODES = { "connect EAGAIN": "ECONNREFUSED", "unlink EISDIR": "EPERM" };

Object.defineProperty(process, "platform", { value: "darwin" });

function translated(error) {
  const code = CODES[`${error?.syscall} ${error?.code}`];
  return code === undefined ? error : Object.assign(error, { code });
}

function rethrow(error) {
  throw translated(error);
}

function apply(call, self, [path, ...rest]) {
  const shown = typeof path === "string" && ONLY_LINUX.test(path) ? `/absent${path}` : path;
  const last = rest.at(-1);
  if (typeof last === "function")
    rest[rest.length - 1] = (error, ...results) => last(translated(error), ...results);
  try {
    const result = call.call(self, shown, ...rest);
    return result instanceof Promise ? result.catch(rethrow) : result;
  } catch (error) {
    return rethrow(error);
  }
}

for (const calls of [fs, fs.promises])
  for (const name of CALLS.split(" ").flatMap((one) => [one, `${one}Sync`]))
    if (name in calls) calls[name] = new Proxy(calls[name], { apply });

const { openSync } = fs;
fs.openSync = (path, flags, mode) => {
  const lock = typeof flags === "number" ? flags & (O_SHLOCK | O_EXLOCK) : 0;
  if (lock === 0) return openSync(path, flags, mode);
  const fd = openSync(path, flags & ~lock, mode);
  // An flock belongs to the open file, so it outlasts the child that takes it.
  const args = ["--nonblock", lock === O_SHLOCK ? "--shared" : "--exclusive", "0"];
  const { status, error } = spawnSync("/usr/bin/flock", args, { stdio: [fd, "ignore", "ignore"] });
  if (status === 0) return fd;
  fs.closeSync(fd);
  throw error ?? Object.assign(new Error(`EAGAIN: open '${path}'`), { code: "EAGAIN" });
};

Socket.prototype.destroy = new Proxy(Reflect.get(Socket.prototype, "destroy"), {
  apply: (destroy, socket, [error, ...rest]) => destroy.call(socket, translated(error), ...rest),
});
syncBuiltinESMExports();
