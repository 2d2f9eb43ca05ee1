// Benchmarks/cost preloads this library into the nodes and the client.
//
// It makes the counts independent of the machine's speed: once the cluster serves, a clock advances
// only when it is read. It also limits the profiles to the measured part of `tenon bench`, and
// notes the context switches of this part in each profile.
#define _GNU_SOURCE
#include <fcntl.h>
#include <semaphore.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>
#include <valgrind/callgrind.h>

static const int64_t second = 1000000000;
// Until the clocks stop, they run this many times slower. So the slow start causes no elections.
static const int64_t slowdown = 4;

// The file COST_CONTROL, which all processes share. Times are real, in nanoseconds.
static struct {
    int64_t monotonic_start, wall_start;
    _Atomic int64_t stopped_at;  // 0 while the clocks run.
    _Atomic int64_t is_counting;
} *control;

// The nanoseconds that each read adds to a stopped clock, and their sum.
static int64_t step = 1;
static _Atomic int64_t stepped;
static _Atomic int64_t is_counting;
static int is_client;

static void attach(void) {
    if (control) return;
    int file = open(getenv("COST_CONTROL"), O_RDWR);
    control = mmap(NULL, sizeof *control, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    if (control == MAP_FAILED) abort();
    close(file);
    is_client = getenv("COST_CLIENT") != NULL;
    if (is_client) step = 10000;
}

static int64_t nanoseconds(struct timespec time) { return time.tv_sec * second + time.tv_nsec; }

// The times that a thread of this process has left the core in order to wait. These are all
// switches that the program causes, because no thread interrupts another one. Valgrind's own lock
// adds none: a thread releases it before it waits. Other work on the machine causes only
// involuntary switches.
static long context_switches(void) {
    struct rusage usage;
    if (syscall(SYS_getrusage, RUSAGE_SELF, &usage)) abort();
    return usage.ru_nvcsw;
}

static void follow_client(void) {
    static long switches_before;
    int64_t wanted = control->is_counting;
    if (atomic_exchange(&is_counting, wanted) == wanted) return;
    if (wanted) {
        CALLGRIND_START_INSTRUMENTATION;
        switches_before = context_switches();
    } else {
        char note[64];
        snprintf(note, sizeof note, "context switches %ld", context_switches() - switches_before);
        CALLGRIND_DUMP_STATS_AT(note);
        CALLGRIND_STOP_INSTRUMENTATION;
    }
}

int clock_gettime(clockid_t clock, struct timespec *time) {
    if (clock == CLOCK_THREAD_CPUTIME_ID || clock == CLOCK_PROCESS_CPUTIME_ID || clock < 0)
        return syscall(SYS_clock_gettime, clock, time);
    attach();
    follow_client();
    int64_t real = control->stopped_at;
    if (real) {
        stepped += step;
    } else {
        syscall(SYS_clock_gettime, CLOCK_MONOTONIC, time);
        real = nanoseconds(*time);
        if (control->stopped_at) real = control->stopped_at;
    }
    int64_t now = (real - control->monotonic_start) / slowdown + stepped
        + (clock == CLOCK_REALTIME ? control->wall_start : control->monotonic_start);
    *time = (struct timespec){now / second, now % second};
    return 0;
}

// The kernel's timers follow the real clock, so they would wake a thread before its time.
int timerfd_settime(int file, int flags, const struct itimerspec *wanted, struct itimerspec *old) {
    attach();
    struct itimerspec timer = *wanted;
    if (nanoseconds(timer.it_value) > 0) {
        timer.it_value = control->stopped_at ? (struct timespec){3600, 0}
                                             : (struct timespec){0, second / 20};
        flags = 0;
    }
    return syscall(SYS_timerfd_settime, file, flags, &timer, old);
}

// The idle threads of Dispatch would end at once, because their deadlines have really passed.
// While the clocks run, the log's thread needs its timeout to zero the reserve.
int sem_timedwait(sem_t *semaphore, const struct timespec *deadline) {
    (void)deadline;
    attach();
    char name[16] = "";
    if (!control->stopped_at) prctl(PR_GET_NAME, name);
    if (strcmp(name, "tenon-log") != 0) return sem_wait(semaphore);
    struct timespec end;
    syscall(SYS_clock_gettime, CLOCK_MONOTONIC, &end);
    int64_t soon = nanoseconds(end) + second / 20;
    end = (struct timespec){soon / second, soon % second};
    return sem_clockwait(semaphore, CLOCK_MONOTONIC, &end);
}

// `tenon bench` reads its processor time directly before and after the measured operations.
int getrusage(__rusage_who_t who, struct rusage *usage) {
    attach();
    if (is_client) control->is_counting ^= 1;
    follow_client();
    return syscall(SYS_getrusage, who, usage);
}

// Valgrind writes to the mask, and Dispatch passes one in read-only memory.
int sigsuspend(const sigset_t *mask) {
    sigset_t copy = *mask;
    return syscall(SYS_rt_sigsuspend, &copy, _NSIG / 8);
}
