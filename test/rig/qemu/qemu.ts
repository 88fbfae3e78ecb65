/** One boot of the guest, which has no network device. Killing QEMU drops its unsynced writes. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";

const TIMEOUT_MS = 3_600_000;

const KERNEL_OPTIONS = [
  "root=/dev/nvme0n1 rootwait rw rootflags=noinit_itable console=ttyS0 quiet panic=-1",
  // At fixed addresses, QEMU translates a program once, and not for each process.
  "norandmaps mitigations=off cryptomgr.notests nvme_core.io_timeout=100000",
  "systemd.wants=check.service systemd.mask=getty.target systemd.mask=timers.target",
].join(" ");

/** Boots `NAME.img` on the given day of a month. Cuts the power when `isLast` accepts a line. */
export async function boot(
  directory: string,
  name: string,
  day: number,
  isLast: (line: string) => boolean,
): Promise<void> {
  const options = [
    "-nodefaults -nic none -display none -serial stdio -no-reboot",
    "-accel tcg -cpu Nehalem,+rdrand -m 3G -kernel vmlinuz",
    // The guest's clock counts instructions, so slow emulation causes no timeouts. With
    // sleep=off it would jump to the next timer whenever the guest waits for its disk.
    `-icount shift=0,sleep=on -rtc clock=vm,base=2036-01-0${day}`,
    "-device nvme,serial=guest",
    `-drive if=none,id=system,format=raw,cache=unsafe,file=${name}.img -device nvme-ns,drive=system`,
    "-drive if=none,id=check,format=raw,file=check.tar -device nvme-ns,drive=check",
  ].flatMap((line) => line.split(" "));
  const qemu = spawn(
    "qemu-system-x86_64",
    [...options, "-append", `${KERNEL_OPTIONS} systemd.setenv=BOOT=${name}`],
    { cwd: directory, stdio: ["ignore", "pipe", "inherit"], timeout: TIMEOUT_MS },
  );
  const cutPower = (): void => void qemu.kill("SIGKILL");
  process.on("SIGTERM", cutPower);
  createInterface({ input: qemu.stdout }).on("line", (line) => {
    if (isLast(line)) cutPower();
  });
  await once(qemu, "close");
  process.off("SIGTERM", cutPower);
}
