#include "CTenon.h"

#include <string.h>

// The table is computed once, before main, so that no reader sees it half made.
static uint32_t table[256];

__attribute__((constructor)) static void fill_table(void) {
    for (uint32_t byte = 0; byte < 256; byte++) {
        uint32_t crc = byte;
        for (int bit = 0; bit < 8; bit++) crc = (crc >> 1) ^ (0x82F63B78u & (0u - (crc & 1)));
        table[byte] = crc;
    }
}

uint32_t ctenon_crc32c_portable(uint32_t crc, const void *bytes, size_t length) {
    const uint8_t *at = bytes;
    crc = ~crc;
    while (length--) crc = table[(crc ^ *at++) & 0xff] ^ (crc >> 8);
    return ~crc;
}

#if defined(__x86_64__)
#include <nmmintrin.h>

#define SSE42 __attribute__((target("sse4.2")))

// The instruction takes three cycles, but the processor can start one in each cycle. So long inputs
// are read in three adjacent lanes at once. Each lane has this many bytes.
enum { lane_bytes = 512 };

// The state after a lane of zeros, for each value of each byte of the state before the lane.
static uint32_t after_zeros[4][256];

// Returns the state after a lane of zeros. A CRC is linear, so each byte contributes by itself.
static uint32_t skip_lane(uint64_t state) {
    return after_zeros[0][state & 0xff] ^ after_zeros[1][state >> 8 & 0xff] ^
           after_zeros[2][state >> 16 & 0xff] ^ after_zeros[3][state >> 24 & 0xff];
}

SSE42 static void fill_after_zeros(void) {
    for (int bit = 0; bit < 32; bit++) {
        uint64_t state = 1u << bit;
        for (int done = 0; done < lane_bytes; done += 8) state = _mm_crc32_u64(state, 0);
        uint32_t *row = after_zeros[bit / 8];
        int highest = 1 << bit % 8;
        for (int rest = 0; rest < highest; rest++) row[highest + rest] = row[rest] ^ (uint32_t)state;
    }
}

SSE42 static uint64_t add_word(uint64_t state, const uint8_t *at) {
    uint64_t word;
    memcpy(&word, at, 8);
    return _mm_crc32_u64(state, word);
}

SSE42 static uint32_t hardware(uint32_t crc, const uint8_t *at, size_t length) {
    uint64_t wide = ~crc;
    while (length >= 3 * lane_bytes) {
        uint64_t second = 0, third = 0;
        for (int done = 0; done < lane_bytes; done += 8) {
            wide = add_word(wide, at + done);
            second = add_word(second, at + lane_bytes + done);
            third = add_word(third, at + 2 * lane_bytes + done);
        }
        wide = skip_lane(skip_lane(wide) ^ second) ^ third;
        at += 3 * lane_bytes;
        length -= 3 * lane_bytes;
    }
    while (length >= 8) {
        wide = add_word(wide, at);
        at += 8;
        length -= 8;
    }
    uint32_t narrow = (uint32_t)wide;
    while (length--) narrow = _mm_crc32_u8(narrow, *at++);
    return ~narrow;
}

static int prepare_hardware(void) {
    __builtin_cpu_init();
    if (!__builtin_cpu_supports("sse4.2")) return 0;
    fill_after_zeros();
    return 1;
}
#elif defined(__aarch64__)
#include <arm_acle.h>
#include <sys/auxv.h>

// The instruction is optional in ARMv8.0, so a default build may use it only in this function.
__attribute__((target("crc")))
static uint32_t hardware(uint32_t crc, const uint8_t *at, size_t length) {
    crc = ~crc;
    while (length >= 8) {
        uint64_t word;
        memcpy(&word, at, 8);
        crc = __crc32cd(crc, word);
        at += 8;
        length -= 8;
    }
    while (length--) crc = __crc32cb(crc, *at++);
    return ~crc;
}

static int prepare_hardware(void) { return (getauxval(AT_HWCAP) & HWCAP_CRC32) != 0; }
#else
#define hardware ctenon_crc32c_portable

static int prepare_hardware(void) { return 0; }
#endif

static int has_hardware;

__attribute__((constructor)) static void detect_hardware(void) { has_hardware = prepare_hardware(); }

uint32_t ctenon_crc32c(uint32_t crc, const void *bytes, size_t length) {
    return has_hardware ? hardware(crc, bytes, length)
                        : ctenon_crc32c_portable(crc, bytes, length);
}
