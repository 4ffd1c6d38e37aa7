import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'

/** A library that subtracts a number of nanoseconds, which it reads from a shared file, from the process's clocks. */
const SOURCE = `
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <time.h>

#define SECOND 1000000000L

int clock_gettime(clockid_t clock, struct timespec *time) {
  static int (*original)(clockid_t, struct timespec *);
  static volatile long *offset;
  if (!offset) offset = mmap(NULL, sizeof *offset, PROT_READ, MAP_SHARED, open(OFFSET_FILE, O_RDONLY), 0);
  if (!original) original = dlsym(RTLD_NEXT, "clock_gettime");
  long hidden = *offset;
  int status = original(clock, time);
  if (status || clock == CLOCK_PROCESS_CPUTIME_ID || clock == CLOCK_THREAD_CPUTIME_ID) return status;
  // The process was paused between the two readings.
  if (hidden != *offset) return clock_gettime(clock, time);
  long shown = time->tv_sec * SECOND + time->tv_nsec - hidden;
  *time = (struct timespec){shown / SECOND, shown % SECOND};
  return 0;
}

int gettimeofday(struct timeval *result, void *zone) {
  struct timespec time;
  int status = clock_gettime(CLOCK_REALTIME, &time);
  *result = (struct timeval){time.tv_sec, time.tv_nsec / 1000};
  return status;
}
`

/**
 * A group of processes that can be paused together with their clocks. A cluster that takes turns with another one thus
 * behaves as under continuous load: no timeout expires, and no thread works in the meantime. Needs Linux and `cc`.
 */
export class Pausable {
  /** The `LD_PRELOAD` of the group's processes. */
  readonly library: string
  readonly pids = new Set<number>()
  readonly #offsetFile: string
  #offsetNs = 0n
  #pausedAtNs: bigint | null = null

  constructor(directory: string) {
    this.library = join(directory, 'clock.so')
    this.#offsetFile = join(directory, 'clock-offset')
    writeFileSync(this.#offsetFile, BigInt64Array.of(0n))
    const options = ['-shared', '-fPIC', '-O2', `-DOFFSET_FILE=${JSON.stringify(this.#offsetFile)}`]
    execFileSync('cc', [...options, '-o', this.library, '-x', 'c', '-', '-ldl'], { input: SOURCE })
  }

  async pause(): Promise<void> {
    if (this.#pausedAtNs !== null) return
    for (const pid of this.#living()) process.kill(pid, 'SIGSTOP')
    // A process stops only after its current sync. Hiding that time could make its other threads' clocks run backwards.
    do await delay(1)
    while (this.#living().some((pid) => !/^State:\s+[TZ]/m.test(readFileSync(`/proc/${pid}/status`, 'utf8'))))
    this.#pausedAtNs = process.hrtime.bigint()
  }

  resume(): void {
    if (this.#pausedAtNs === null) return
    this.#offsetNs += process.hrtime.bigint() - this.#pausedAtNs
    this.#pausedAtNs = null
    writeFileSync(this.#offsetFile, BigInt64Array.of(this.#offsetNs), { flag: 'r+' })
    for (const pid of this.#living()) process.kill(pid, 'SIGCONT')
  }

  /** The owner of a process reports its exit. */
  #living(): readonly number[] {
    return [...this.pids].filter((pid) => existsSync(`/proc/${pid}`))
  }
}
