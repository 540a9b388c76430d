/*
 * The checksum of RDB files and DUMP payloads: a bit-reflected CRC-64 with the Jones polynomial
 * (0xad93d23594c935a9), computed with slicing-by-8.
 */
#include "types/rdb/crc64.h"

enum { WORD_SIZE = 8 };

/* A CRC is linear, so a byte's remainder is the XOR of the remainders of its bits. BITS8 takes
 * those, highest bit first, and expands to the remainders of all 256 bytes. */
#define BITS1(sum, bit) (sum), (sum) ^ (bit)
#define BITS2(sum, bit, ...) BITS1(sum, __VA_ARGS__), BITS1((sum) ^ (bit), __VA_ARGS__)
#define BITS3(sum, bit, ...) BITS2(sum, __VA_ARGS__), BITS2((sum) ^ (bit), __VA_ARGS__)
#define BITS4(sum, bit, ...) BITS3(sum, __VA_ARGS__), BITS3((sum) ^ (bit), __VA_ARGS__)
#define BITS5(sum, bit, ...) BITS4(sum, __VA_ARGS__), BITS4((sum) ^ (bit), __VA_ARGS__)
#define BITS6(sum, bit, ...) BITS5(sum, __VA_ARGS__), BITS5((sum) ^ (bit), __VA_ARGS__)
#define BITS7(sum, bit, ...) BITS6(sum, __VA_ARGS__), BITS6((sum) ^ (bit), __VA_ARGS__)
#define BITS8(sum, bit, ...) BITS7(sum, __VA_ARGS__), BITS7((sum) ^ (bit), __VA_ARGS__)

/* remainders[n] holds the remainder of each byte followed by n zero bytes. */
static const uint64_t remainders[WORD_SIZE][256] = {
    {BITS8(0, 0x95ac9329ac4bc9b5, 0xdf7adabd7a6e2d6f, 0xfa11fe77117cdf02, 0x7d08ff3b88be6f81,
           0xab28ecb46814fe75, 0xc038e5739841b68f, 0xf5b0e190606b12f2, 0x7ad870c830358979)},
    {BITS8(0, 0xa8c0ab4db4510d09, 0xc1ccc68f76634f31, 0xf54af06e177a6e2d, 0xef09eb1ea7f6fea3,
           0xe22866a6ffb0b6e4, 0x711433537fd85b72, 0x388a19a9bfec2db9, 0x89e99ffd73bddf69)},
    {BITS8(0, 0xd1585cd715952601, 0xfd00bd4226815ab5, 0xeb2ccd88bf0b64ef, 0xe03af5edf3ce7bc2,
           0x701d7af6f9e73de1, 0xada22e52d0b85745, 0xc37d8400c417e217, 0xf4125129ce4038be)},
    {BITS8(0, 0x7a092894e7201c5f, 0xa8a80763dfdbc79a, 0x545403b1efede3cd, 0xbf8692f15bbd3853,
           0xca6fda510195559c, 0x6537ed2880caaace, 0x329bf69440655567, 0x8ce168638c796306)},
    {BITS8(0, 0x4670b431c63cb183, 0xb694c9314f559174, 0x5b4a6498a7aac8ba, 0x2da5324c53d5645d,
           0x837e0a0f85a17b9b, 0xd413962e6e9b7478, 0x6a09cb17374dba3c, 0x3504e58b9ba6dd1e)},
    {BITS8(0, 0x1a8272c5cdd36e8f, 0x98edaa4b4aa27ef2, 0x4c76d525a5513f79, 0xb397f9bb7ee35609,
           0xcc676ff4133a62b1, 0xf39f24d3a5d6f8ed, 0xec6301407ea0b5c3, 0xe39d1389931b9354)},
    {BITS8(0, 0x71ce89c4c98dc9aa, 0x38e744e264c6e4d5, 0x89df31589e28bbdf, 0xd1430b85e35f945a,
           0x68a185c2f1afca2d, 0xa1fc51c8d49c2ca3, 0xc552bbcdc605dfe4, 0x62a95de6e302eff2)},
    {BITS8(0, 0x3154aef3718177f9, 0x8d06c450148b7249, 0xd32ff101a60e7091, 0xfc3b6ba97f4cf1fd,
           0xebb126fd13edb14b, 0xe074005725bd1110, 0x703a002b92de8888, 0x381d0015c96f4444)},
};

uint64_t crc64(uint64_t crc, struct slice bytes)
{
    size_t at = 0;
    for (; bytes.size - at >= WORD_SIZE; at += WORD_SIZE) {
        const uint64_t word = crc ^ get_u64(bytes.data + at);
        crc = 0;
#pragma GCC unroll 8
        for (size_t n = 0; n < WORD_SIZE; n++) {
            crc ^= remainders[WORD_SIZE - 1 - n][word >> 8 * n & 0xff];
        }
    }
    for (; at < bytes.size; at++) {
        crc = remainders[0][(crc ^ bytes.data[at]) & 0xff] ^ (crc >> 8);
    }
    return crc;
}
