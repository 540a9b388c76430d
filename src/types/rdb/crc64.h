/* The checksum of RDB files and DUMP payloads. */
#ifndef TYPES_RDB_CRC64_H
#define TYPES_RDB_CRC64_H

#include "base/bytes.h"

/* Continues a checksum, which begins with 0. */
uint64_t crc64(uint64_t crc, struct slice bytes);

#endif
