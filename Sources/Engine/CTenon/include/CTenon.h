// C shims: hardware CRC-32C, and the Linux calls that Swift's Glibc module lacks.
#ifndef CTENON_H
#define CTENON_H

#include <stddef.h>
#include <stdint.h>

/// CRC-32C (Castagnoli, reflected polynomial 0x82F63B78) of `length` bytes, continuing from `crc`.
/// Pass 0 to start. Uses the processor's instruction where there is one.
uint32_t ctenon_crc32c(uint32_t crc, const void *bytes, size_t length);

/// The same value by the table method, whatever the processor has. For tests and as the fallback.
uint32_t ctenon_crc32c_portable(uint32_t crc, const void *bytes, size_t length);

/// Begins to load the memory at `address` into the processor's cache, and never waits or fails.
static inline void ctenon_prefetch(const void *address) { __builtin_prefetch(address); }

/// 1 if no process has opened the file of `descriptor` a second time. 0 otherwise, and if the file
/// system cannot tell.
int ctenon_is_only_descriptor(int descriptor);

/// fallocate(2) with mode 0: reserves blocks and extends the file. 0, or a negated errno.
int ctenon_allocate(int descriptor, int64_t offset, int64_t length);

/// Reads up to `length` bytes at `offset` if they are in memory. The number of bytes, fewer where
/// the rest is not in memory; -EAGAIN if the call would wait for the disk, or a negated errno.
int64_t ctenon_read_without_waiting(int descriptor, void *bytes, size_t length, int64_t offset);

/// Writes up to `length` zeros at `offset` with direct I/O. The number of bytes, or a negated errno.
/// Writes fewer if the disk is full, or if the file system refuses direct I/O or the alignment.
/// No other thread may use the descriptor during the call.
int64_t ctenon_write_zeros(int descriptor, int64_t offset, size_t length);

/// The same for `bytes`, which need no alignment in memory.
int64_t ctenon_write_uncached(int descriptor, const void *bytes, size_t length, int64_t offset);

/// Begins to write a part of a file to its disk (sync_file_range(2)). 0, or a negated errno.
int ctenon_begin_writeback(int descriptor, int64_t offset, int64_t length);

/// Waits until the disk has written a part of a file. 0, or a negated errno.
int ctenon_await_writeback(int descriptor, int64_t offset, int64_t length);

/// Free bytes for this user on the file system of `path`, or a negated errno.
int64_t ctenon_free_bytes(const char *path);

/// Whether `path` is on a file system that forgets its content at power-off (tmpfs, ramfs).
/// 1 or 0, or a negated errno.
int ctenon_is_volatile(const char *path);

/// Turns core dumps of this process off, also those to a pipe. 0, or a negated errno.
int ctenon_forbid_core_dumps(void);

/// Whether the kernel may dump the memory of this process: 1 or 0.
int ctenon_allows_core_dumps(void);

/// Gives writable pages their memory at once. If the kernel cannot, each first write does so.
void ctenon_populate(void *pages, size_t length);

/// Lets malloc map blocks of `bytes` or more, and keep twice as many free bytes in a heap's end.
void ctenon_bound_free_memory(int bytes);

/// Starts the program at `path` in a session of its own, with standard input from /dev/null, both
/// outputs appended to the file `log_path`, every other descriptor closed, and default signals.
/// `arguments` begins with the program's name and ends with NULL.
/// The process id of the child, or a negated errno.
int ctenon_spawn_detached(const char *path, char *const arguments[], const char *log_path);

/// Counts one pass of the calling thread through the rare branch `mark` (TenonCore, Coverage).
void ctenon_mark(int mark);

/// How often the calling thread has passed `mark` since it cleared its counts.
uint32_t ctenon_mark_count(int mark);

/// Sets the calling thread's counts to zero.
void ctenon_marks_clear(void);

#endif
