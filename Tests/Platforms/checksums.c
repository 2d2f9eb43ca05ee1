// Compares the checksums of the processor with those of the table, at each length and alignment.
#include "CTenon.h"

int main(void) {
    static uint8_t bytes[4000];
    for (size_t at = 0; at < sizeof bytes; at++) bytes[at] = (uint8_t)(at * at / 7);
    for (size_t start = 0; start < 8; start++) {
        for (uint32_t length = 0; start + length <= sizeof bytes; length++) {
            uint32_t expected = ctenon_crc32c_portable(length, bytes + start, length);
            if (ctenon_crc32c(length, bytes + start, length) != expected) return 1;
        }
    }
    // The check value of CRC-32C.
    return ctenon_crc32c(0, "123456789", 9) != 0xE3069283;
}
