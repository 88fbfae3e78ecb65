/* Preloaded into a process, it delays each pread by RUTILE_READ_US microseconds. */
#define _GNU_SOURCE
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static struct timespec delay;

__attribute__((constructor)) static void read_delay(void) {
  const char *text = getenv("RUTILE_READ_US");
  long us = text == NULL ? 0 : atol(text);
  delay.tv_sec = us / 1000000;
  delay.tv_nsec = us % 1000000 * 1000;
}

ssize_t pread64(int fd, void *buffer, size_t count, off64_t offset) {
  nanosleep(&delay, NULL);
  return syscall(SYS_pread64, fd, buffer, count, offset);
}

ssize_t pread(int fd, void *buffer, size_t count, off_t offset) {
  return pread64(fd, buffer, count, offset);
}
