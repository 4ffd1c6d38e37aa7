// Usage: delay DEVICE MICROSECONDS
//
// Reads the packets that are sent to a TUN device, and hands each back to the kernel after the given time. Prints one
// line when it is ready. Unlike netem, this needs no kernel module, and its CPU time can be measured.
#define _GNU_SOURCE
#include <err.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <sched.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/select.h>
#include <time.h>
#include <unistd.h>

enum { SLOTS = 1024, SECOND_NS = 1000000000 };

// All packets wait equally long, so a ring keeps them in the order in which they are due.
static struct slot {
  int64_t due_ns;
  ssize_t length;
  char packet[1 << 16];
} ring[SLOTS];
static uint64_t received, delivered;

static int64_t clock_ns(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return (int64_t)time.tv_sec * SECOND_NS + time.tv_nsec;
}

static int attach(const char *name) {
  struct ifreq interface = {0};
  snprintf(interface.ifr_name, sizeof interface.ifr_name, "%s", name);
  interface.ifr_flags = IFF_TUN | IFF_NO_PI;
  int device = open("/dev/net/tun", O_RDWR | O_NONBLOCK);
  if (device < 0 || ioctl(device, TUNSETIFF, &interface) < 0) err(1, "cannot attach to %s", name);
  return device;
}

// Sleeps until a packet is due, or until one arrives for which the ring has a slot.
static void await_work(int device) {
  fd_set readable;
  FD_ZERO(&readable);
  if (received - delivered < SLOTS) FD_SET(device, &readable);
  int64_t left_ns = delivered == received ? SECOND_NS : ring[delivered % SLOTS].due_ns - clock_ns();
  struct timespec timeout = {left_ns / SECOND_NS, left_ns % SECOND_NS};
  if (left_ns > 0) pselect(device + 1, &readable, NULL, NULL, &timeout, NULL);
}

int main(int argc, char **argv) {
  if (argc != 3) errx(2, "usage: delay DEVICE MICROSECONDS");
  int device = attach(argv[1]);
  int64_t delay_ns = 1000 * atoll(argv[2]);
  // A real network does not slow down when the servers are busy.
  struct sched_param priority = {.sched_priority = 1};
  if (sched_setscheduler(0, SCHED_FIFO, &priority) < 0) warn("busy processes will lengthen the delay");
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  puts("ready");
  fflush(stdout);

  for (;;) {
    await_work(device);
    for (; received - delivered < SLOTS; received++) {
      struct slot *slot = &ring[received % SLOTS];
      slot->length = read(device, slot->packet, sizeof slot->packet);
      if (slot->length <= 0) break;
      slot->due_ns = clock_ns() + delay_ns;
    }
    for (; delivered < received && ring[delivered % SLOTS].due_ns <= clock_ns(); delivered++) {
      struct slot *slot = &ring[delivered % SLOTS];
      if (write(device, slot->packet, slot->length) < 0) err(1, "cannot deliver a packet");
    }
  }
}
