import { execFileSync } from 'node:child_process'
import { join } from 'node:path'

/**
 * Go does not read the clock through the C library, so libfaketime has no effect on it. It calls the kernel's vDSO through
 * a pointer. This library waits until the runtime has set that pointer, and then redirects it.
 */
const SOURCE = `
#include <pthread.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

typedef int (*read_clock)(clockid_t, struct timespec *);
static read_clock original;
static long offset_ns;

static int shifted(clockid_t clock, struct timespec *time) {
  int status = original(clock, time);
  if (clock != CLOCK_REALTIME) return status;
  long ns = time->tv_nsec + offset_ns;
  time->tv_sec += ns / 1000000000;
  time->tv_nsec = ns % 1000000000;
  return status;
}

static void *redirect(void *unused) {
  volatile read_clock *pointer = (read_clock *)POINTER;
  while (!(original = *pointer)) usleep(100);
  *pointer = shifted;
  return unused;
}

__attribute__((constructor)) static void start(void) {
  offset_ns = atol(getenv("CLOCK_OFFSET_MS")) * 1000000;
  // Child processes are other programs.
  unsetenv("LD_PRELOAD");
  pthread_t thread;
  pthread_create(&thread, NULL, redirect, NULL);
}
`

/**
 * Returns the environment variables that set the clock of the Go executable `program` ahead by `offsetMs`. Compiles a
 * library into `directory`. Needs Linux, `cc`, `nm`, and an executable with symbols at fixed addresses.
 */
export function withClockAhead(program: string, offsetMs: number, directory: string): Record<string, string> {
  const symbols = execFileSync('nm', [program], { encoding: 'utf8', maxBuffer: 2 ** 28 })
  const address = /^(\w+) \w runtime\.vdsoClockgettimeSym$/m.exec(symbols)?.[1]
  if (address === undefined) throw new Error(`cannot shift the clock of ${program}, because it has no symbols`)
  const library = join(directory, `clock-${offsetMs}.so`)
  const options = ['-shared', '-fPIC', '-O2', '-pthread', `-DPOINTER=0x${address}`, '-o', library]
  execFileSync('cc', [...options, '-x', 'c', '-'], { input: SOURCE })
  return { LD_PRELOAD: library, CLOCK_OFFSET_MS: String(offsetMs) }
}
