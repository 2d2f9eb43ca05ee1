#define _GNU_SOURCE
#include "CTenon.h"

#include <errno.h>
#include <fcntl.h>
#include <malloc.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/statfs.h>
#include <sys/uio.h>
#include <unistd.h>

// Magic numbers of statfs(2), from the kernel's magic.h.
#define TENON_TMPFS_MAGIC 0x01021994
#define TENON_RAMFS_MAGIC 0x858458f6

int ctenon_allocate(int descriptor, int64_t offset, int64_t length) {
    int result;
    do {
        result = fallocate(descriptor, 0, offset, length);
    } while (result != 0 && errno == EINTR);
    return result == 0 ? 0 : -errno;
}

int64_t ctenon_read_without_waiting(int descriptor, void *bytes, size_t length, int64_t offset) {
    struct iovec part = {bytes, length};
    ssize_t count = preadv2(descriptor, &part, 1, offset, RWF_NOWAIT);
    return count >= 0 ? count : -errno;
}

// Direct I/O needs aligned memory, so it writes from `piece`. Unless `bytes` is null, each part of
// them is copied there first.
static int64_t write_pieces(int descriptor, const char *bytes, size_t length, int64_t offset,
                            char *piece, size_t pieceLength) {
    // Tenon opens no file with a flag that this call can change.
    if (fcntl(descriptor, F_SETFL, O_DIRECT) != 0) return 0;
    size_t done = 0;
    int failure = 0;
    while (done < length) {
        size_t count = length - done < pieceLength ? length - done : pieceLength;
        if (bytes != NULL) memcpy(piece, bytes + done, count);
        ssize_t step = pwrite(descriptor, piece, count, offset + (int64_t)done);
        if (step < 0) failure = errno;
        if (step <= 0) break;
        done += (size_t)step;
    }
    if (fcntl(descriptor, F_SETFL, 0) != 0) return -errno;
    // A repeated write must not hide a failed disk (Rule L6).
    int isHarmless = failure == 0 || failure == EINVAL || failure == EOPNOTSUPP ||
                     failure == EINTR || failure == ENOSPC || failure == EDQUOT;
    return isHarmless ? (int64_t)done : -failure;
}

enum { huge_page_bytes = 2 << 20 };

// Zeros that take no memory; null if the process has no addresses left.
static char *zeros;

// Where the kernel has a huge page of zeros, a write costs less processor time, because the disk
// gets a single piece of memory instead of one for each page.
static void map_zeros(void) {
    char *start = mmap(NULL, 2 * huge_page_bytes, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (start == MAP_FAILED) return;
    zeros = start + (-(uintptr_t)start & (huge_page_bytes - 1));
    (void)madvise(zeros, huge_page_bytes, MADV_HUGEPAGE);
}

int64_t ctenon_write_zeros(int descriptor, int64_t offset, size_t length) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, map_zeros);
    if (zeros == NULL) return 0;
    return write_pieces(descriptor, NULL, length, offset, zeros, huge_page_bytes);
}

int64_t ctenon_write_uncached(int descriptor, const void *bytes, size_t length, int64_t offset) {
    size_t pieceLength = length < 1 << 20 ? length : 1 << 20;
    void *piece = NULL;
    if (posix_memalign(&piece, 4096, pieceLength) != 0) return 0;
    int64_t result = write_pieces(descriptor, bytes, length, offset, piece, pieceLength);
    free(piece);
    return result;
}

int ctenon_begin_writeback(int descriptor, int64_t offset, int64_t length) {
    return sync_file_range(descriptor, offset, length, SYNC_FILE_RANGE_WRITE) == 0 ? 0 : -errno;
}

int ctenon_await_writeback(int descriptor, int64_t offset, int64_t length) {
    unsigned flags =
        SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER;
    return sync_file_range(descriptor, offset, length, flags) == 0 ? 0 : -errno;
}

int ctenon_is_only_descriptor(int descriptor) {
    // The kernel grants a write lease only to the single opener of a file. An open during the lease
    // would send SIGIO, which ends a process. SIGURG is ignored.
    if (fcntl(descriptor, F_SETSIG, SIGURG) != 0) return 0;
    if (fcntl(descriptor, F_SETLEASE, F_WRLCK) != 0) return 0;
    return fcntl(descriptor, F_SETLEASE, F_UNLCK) == 0;
}

int64_t ctenon_free_bytes(const char *path) {
    struct statfs information;
    if (statfs(path, &information) != 0) return -errno;
    // Blocks are counted in f_frsize. f_bsize is the best size of a transfer, and can be larger.
    int64_t unit = information.f_frsize > 0 ? information.f_frsize : information.f_bsize;
    return (int64_t)information.f_bavail * unit;
}

int ctenon_is_volatile(const char *path) {
    struct statfs information;
    if (statfs(path, &information) != 0) return -errno;
    unsigned long type = (unsigned long)information.f_type & 0xffffffffUL;
    return type == TENON_TMPFS_MAGIC || type == TENON_RAMFS_MAGIC;
}

int ctenon_forbid_core_dumps(void) {
    struct rlimit none = {0, 0};
    return setrlimit(RLIMIT_CORE, &none) == 0 && prctl(PR_SET_DUMPABLE, 0) == 0 ? 0 : -errno;
}

int ctenon_allows_core_dumps(void) { return prctl(PR_GET_DUMPABLE) != 0; }

void ctenon_populate(void *pages, size_t length) {
    // MADV_POPULATE_WRITE, which older headers lack.
    (void)madvise(pages, length, 23);
}

void ctenon_bound_free_memory(int bytes) {
    mallopt(M_MMAP_THRESHOLD, bytes);
    mallopt(M_TRIM_THRESHOLD, 2 * bytes);
}
