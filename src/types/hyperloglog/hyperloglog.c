#include "types/hyperloglog/hyperloglog.h"

#include "base/murmur.h"
#include "base/vectorized.h"

#include <math.h>

static const uint8_t magic[4] = {'H', 'Y', 'L', 'L'};

enum {
    HEADER_SIZE = 16,
    ENCODING_AT = 4,
    CACHED_AT = 8,
    OUTDATED_AT = 15,
    OUTDATED = 0x80,
    DENSE = 0,
    SPARSE = 1,
    REGISTER_BITS = 6,
    RANKS = 1 << REGISTER_BITS,
    GROUP_REGISTERS = 16, /* Dense registers are converted in groups, one vector at a time. */
    GROUP_SIZE = GROUP_REGISTERS * REGISTER_BITS / 8,
    DENSE_SIZE = HEADER_SIZE + HYPERLOGLOG_REGISTERS * REGISTER_BITS / 8,
    RANK_MAX = 64 - HYPERLOGLOG_INDEX_BITS + 1,
    SHORT_ZEROS_MAX = 64, /* registers of a run with one byte */
    VALUE_RUN_MAX = 4,
    SPARSE_RANK_MAX = 32,
    RUNS_TO_JOIN = 5, /* how many runs are looked at after a change */
};

/* ---- hashes ---- */

/* MurmurHash64A with the seed that Redis uses, so that counters of both can be merged. */
static uint64_t hash_element(struct slice element)
{
    return murmur_hash(element, 0xadc83b19U);
}

/* ---- the header ---- */

bool hyperloglog_is_dense(struct slice value)
{
    return value.data[ENCODING_AT] == DENSE;
}

bool hyperloglog_is_valid(struct slice value)
{
    return value.size >= HEADER_SIZE && memcmp(value.data, magic, sizeof magic) == 0 &&
           value.data[ENCODING_AT] <= SPARSE &&
           (!hyperloglog_is_dense(value) || value.size == DENSE_SIZE);
}

bool hyperloglog_cached(struct slice value, uint64_t *ret_count)
{
    if ((value.data[OUTDATED_AT] & OUTDATED) != 0) {
        return false;
    }
    *ret_count = get_u64(value.data + CACHED_AT);
    return true;
}

void hyperloglog_forget_cached(struct buf *value)
{
    value->data[OUTDATED_AT] |= OUTDATED;
}

/* ---- dense registers ---- */

static uint8_t get_register(const uint8_t *dense, unsigned index)
{
    const unsigned bit = index * REGISTER_BITS;
    const unsigned byte = bit / 8;
    const unsigned next = bit % 8 > 2 ? dense[byte + 1] : 0U;
    return (uint8_t)((dense[byte] | next << 8) >> bit % 8 & 63);
}

static void set_register(uint8_t *dense, unsigned index, uint8_t rank)
{
    const unsigned bit = index * REGISTER_BITS;
    const unsigned byte = bit / 8;
    const unsigned mask = 63U << bit % 8;
    const unsigned bits = (unsigned)rank << bit % 8;
    dense[byte] = (uint8_t)((dense[byte] & ~mask) | bits);
    if (bit % 8 > 2) {
        dense[byte + 1] = (uint8_t)((dense[byte + 1] & ~(mask >> 8)) | bits >> 8);
    }
}

static enum hyperloglog_change raise_dense(struct buf *value, unsigned index, uint8_t rank)
{
    if (get_register(value->data + HEADER_SIZE, index) >= rank) {
        return HYPERLOGLOG_SAME;
    }
    set_register(value->data + HEADER_SIZE, index, rank);
    return HYPERLOGLOG_CHANGED;
}

typedef uint8_t group_bytes __attribute__((vector_size(GROUP_REGISTERS)));
typedef uint32_t group_words __attribute__((vector_size(GROUP_REGISTERS)));

/* Three bytes hold four 6-bit registers. They are moved to a 32-bit lane, and there spread to one
 * byte per register. A load begins before its group, so that it stays within the counter. */
VECTORIZED static void merge_dense(const uint8_t *dense, uint8_t *registers)
{
    for (size_t at = 0; at < HYPERLOGLOG_REGISTERS; at += GROUP_REGISTERS, dense += GROUP_SIZE) {
        group_bytes bytes;
        memcpy(&bytes, dense + GROUP_SIZE - sizeof bytes, sizeof bytes);
        group_words bits = (group_words)__builtin_shufflevector(bytes, bytes, 4, 5, 6, 6, 7, 8, 9,
                                                                9, 10, 11, 12, 12, 13, 14, 15, 15);
        bits = (bits & 0x00000fff) | (bits << 4 & 0x0fff0000);
        bits = (bits & 0x003f003f) | (bits << 2 & 0x3f003f00);
        uint8_t ranks[GROUP_REGISTERS];
        memcpy(ranks, &bits, sizeof bits);
#pragma GCC unroll 1
        for (size_t i = 0; i < GROUP_REGISTERS; i++) {
            registers[at + i] = ranks[i] > registers[at + i] ? ranks[i] : registers[at + i];
        }
    }
}

/* The reverse of that conversion. */
VECTORIZED static void write_dense(const uint8_t *registers, uint8_t *dense)
{
    for (size_t at = 0; at < HYPERLOGLOG_REGISTERS; at += GROUP_REGISTERS, dense += GROUP_SIZE) {
        group_words bits;
        memcpy(&bits, registers + at, sizeof bits);
        bits = (bits & 0x003f003f) | (bits >> 2 & 0x0fc00fc0);
        bits = (bits & 0x00000fff) | (bits >> 4 & 0x00fff000);
        const group_bytes bytes =
            __builtin_shufflevector((group_bytes)bits, (group_bytes)bits, 0, 1, 2, 4, 5, 6, 8, 9,
                                    10, 12, 13, 14, 0, 0, 0, 0);
        memcpy(dense, &bytes, GROUP_SIZE);
    }
}

/* Adds up how many registers have each rank. Counting pairs of registers halves the increments. */
static void count_ranks(const uint8_t *registers, unsigned counts[RANKS])
{
    enum { PAIRS = RANKS * RANKS };
    uint16_t pairs[PAIRS] = {0};
    for (size_t at = 0; at < HYPERLOGLOG_REGISTERS; at += sizeof(uint64_t)) {
        const uint64_t bytes = get_u64(registers + at);
        const uint64_t bits = (bytes & 0x003f003f003f003f) | (bytes >> 2 & 0x0fc00fc00fc00fc0);
        for (unsigned shift = 0; shift < 64; shift += 16) {
            pairs[(uint16_t)(bits >> shift)]++;
        }
    }
    uint16_t columns[RANKS] = {0};
    for (size_t high = 0; high < RANKS; high++) {
        uint16_t row = 0;
        for (size_t low = 0; low < RANKS; low++) {
            row += pairs[high * RANKS + low];
            columns[low] += pairs[high * RANKS + low];
        }
        counts[high] += row;
    }
    for (size_t low = 0; low < RANKS; low++) {
        counts[low] += columns[low];
    }
}

/* ---- sparse runs ---- */

struct run {
    unsigned count; /* of registers */
    uint8_t rank;
    uint8_t size; /* in bytes */
};

static struct run read_run(struct slice value, size_t at)
{
    const uint8_t first = value.data[at];
    if ((first & 0x80) != 0) {
        return (struct run){
            .count = (first & 3U) + 1, .rank = (uint8_t)((first >> 2 & 31) + 1), .size = 1};
    }
    if ((first & 0x40) == 0) {
        return (struct run){.count = (first & 63U) + 1, .size = 1};
    }
    const unsigned second = at + 1 < value.size ? value.data[at + 1] : 0;
    return (struct run){.count = ((first & 63U) << 8 | second) + 1, .size = 2};
}

/* Returns the size. Appends nothing if there are no registers. */
static size_t write_run(uint8_t *out, unsigned count, uint8_t rank)
{
    if (count == 0) {
        return 0;
    }
    if (rank > 0) {
        out[0] = (uint8_t)(0x80U | (rank - 1U) << 2 | (count - 1));
        return 1;
    }
    if (count <= SHORT_ZEROS_MAX) {
        out[0] = (uint8_t)(count - 1);
        return 1;
    }
    out[0] = (uint8_t)(0x40 | (count - 1) >> 8);
    out[1] = (uint8_t)(count - 1);
    return 2;
}

/* Where a search for a register begins. Registers that are raised in their order continue there. */
struct run_place {
    size_t at;
    unsigned first; /* the first register of this run */
};

static const struct run_place first_run = {.at = HEADER_SIZE};

/* Joins neighbours with the same rank, from the run before the changed one on. */
static void join_runs(struct buf *value, size_t at)
{
    for (int i = 0; i < RUNS_TO_JOIN && at < value->size; i++) {
        const struct run run = read_run(buf_slice(value), at);
        if (run.rank > 0 && at + 1 < value->size) {
            const struct run next = read_run(buf_slice(value), at + 1);
            if (next.rank == run.rank && run.count + next.count <= VALUE_RUN_MAX) {
                (void)write_run(value->data + at + 1, run.count + next.count, run.rank);
                memmove(value->data + at, value->data + at + 1, value->size - at - 1);
                value->size--;
                continue; /* The joined run may fit the next one, too. */
            }
        }
        at += run.size;
    }
}

static void replace_bytes(struct buf *value, size_t at, size_t size, struct slice bytes)
{
    const size_t behind = value->size - at - size;
    if (bytes.size > size) {
        (void)buf_extend(value, bytes.size - size);
    }
    memmove(value->data + at + bytes.size, value->data + at + size, behind);
    memcpy(value->data + at, bytes.data, bytes.size);
    value->size = at + bytes.size + behind;
}

static enum hyperloglog_change raise_after_making_dense(struct buf *value, unsigned index,
                                                        uint8_t rank)
{
    return hyperloglog_make_dense(value) ? raise_dense(value, index, rank) : HYPERLOGLOG_DAMAGED;
}

/* Raises one register of a sparse counter, which may become dense. `place` is at or before the run
 * that has the register, and is moved on. */
static enum hyperloglog_change raise_sparse(struct buf *value, unsigned index, uint8_t rank,
                                            struct run_place *place)
{
    if (rank > SPARSE_RANK_MAX) {
        return raise_after_making_dense(value, index, rank);
    }
    /* The run that has the register, and the two before it. */
    struct run_place run_at = *place;
    struct run_place before = *place;
    struct run run = {0};
    while (run_at.at < value->size) {
        run = read_run(buf_slice(value), run_at.at);
        if (index < run_at.first + run.count) {
            break;
        }
        *place = before;
        before = run_at;
        run_at = (struct run_place){run_at.at + run.size, run_at.first + run.count};
    }
    if (run_at.at + run.size > value->size || run_at.at >= value->size) {
        return HYPERLOGLOG_DAMAGED;
    }
    if (run.rank >= rank) {
        return HYPERLOGLOG_SAME;
    }
    uint8_t runs[5];
    size_t size = write_run(runs, index - run_at.first, run.rank);
    size += write_run(runs + size, 1, rank);
    size += write_run(runs + size, run_at.first + run.count - 1 - index, run.rank);
    if (size > run.size && value->size + size - run.size > HYPERLOGLOG_SPARSE_SIZE_MAX) {
        return raise_after_making_dense(value, index, rank);
    }
    replace_bytes(value, run_at.at, run.size, slice_of(runs, size));
    join_runs(value, before.at);
    return HYPERLOGLOG_CHANGED;
}

/* As count_ranks. Returns false if the runs do not cover the registers. */
static bool count_sparse(struct slice value, unsigned counts[RANKS])
{
    unsigned index = 0;
    size_t at = HEADER_SIZE;
    while (at < value.size && index < HYPERLOGLOG_REGISTERS) {
        const struct run run = read_run(value, at);
        counts[run.rank] += run.count;
        index += run.count;
        at += run.size;
    }
    return at == value.size && index == HYPERLOGLOG_REGISTERS;
}

/* ---- counters ---- */

void hyperloglog_init(struct buf *value)
{
    uint8_t *bytes = buf_extend(value, HEADER_SIZE + 2);
    memset(bytes, 0, HEADER_SIZE);
    memcpy(bytes, magic, sizeof magic);
    bytes[ENCODING_AT] = SPARSE;
    (void)write_run(bytes + HEADER_SIZE, HYPERLOGLOG_REGISTERS, 0);
}

bool hyperloglog_merge(struct slice value, uint8_t *registers)
{
    if (hyperloglog_is_dense(value)) {
        merge_dense(value.data + HEADER_SIZE, registers);
        return true;
    }
    unsigned index = 0;
    for (size_t at = HEADER_SIZE; at < value.size;) {
        const struct run run = read_run(value, at);
        at += run.size;
        if (at > value.size || index + run.count > HYPERLOGLOG_REGISTERS) {
            return false;
        }
        for (unsigned i = index; run.rank > 0 && i < index + run.count; i++) {
            registers[i] = run.rank > registers[i] ? run.rank : registers[i];
        }
        index += run.count;
    }
    return index == HYPERLOGLOG_REGISTERS;
}

void hyperloglog_set_dense(struct buf *value, const uint8_t *registers)
{
    value->size = HEADER_SIZE;
    value->data[ENCODING_AT] = DENSE;
    write_dense(registers, buf_extend(value, DENSE_SIZE - HEADER_SIZE));
}

bool hyperloglog_make_dense(struct buf *value)
{
    uint8_t registers[HYPERLOGLOG_REGISTERS] = {0};
    if (!hyperloglog_merge(buf_slice(value), registers)) {
        return false;
    }
    hyperloglog_set_dense(value, registers);
    return true;
}

/* Raises a register of either encoding. */
static enum hyperloglog_change raise_register(struct buf *value, unsigned index, uint8_t rank,
                                              struct run_place *place)
{
    return hyperloglog_is_dense(buf_slice(value)) ? raise_dense(value, index, rank)
                                                  : raise_sparse(value, index, rank, place);
}

/* Returns the element's rank, and its register. */
static uint8_t rank_of(struct slice element, unsigned *ret_index)
{
    const uint64_t hash = hash_element(element);
    const uint64_t rest = hash >> HYPERLOGLOG_INDEX_BITS | 1ULL << (64 - HYPERLOGLOG_INDEX_BITS);
    *ret_index = (unsigned)(hash & (HYPERLOGLOG_REGISTERS - 1));
    return (uint8_t)(__builtin_ctzll(rest) + 1);
}

bool hyperloglog_dense_covers(struct slice value, struct slice element)
{
    unsigned index;
    const uint8_t rank = rank_of(element, &index);
    return get_register(value.data + HEADER_SIZE, index) >= rank;
}

enum hyperloglog_change hyperloglog_add(struct buf *value, struct slice element)
{
    unsigned index;
    const uint8_t rank = rank_of(element, &index);
    struct run_place place = first_run;
    return raise_register(value, index, rank, &place);
}

enum hyperloglog_change hyperloglog_raise(struct buf *value, const uint8_t *registers)
{
    enum hyperloglog_change change = HYPERLOGLOG_SAME;
    struct run_place place = first_run;
    for (unsigned i = 0; i < HYPERLOGLOG_REGISTERS; i++) {
        if (registers[i] != 0) {
            const enum hyperloglog_change one = raise_register(value, i, registers[i], &place);
            if (one == HYPERLOGLOG_DAMAGED) {
                return one;
            }
            change = one == HYPERLOGLOG_CHANGED ? one : change;
        }
    }
    return change;
}

/* ---- the estimate ---- */

/* Corrects for registers that are still 0. */
static double sigma(double x)
{
    if (x == 1) {
        return INFINITY;
    }
    double factor = 1;
    double sum = x;
    double before;
    do {
        x *= x;
        before = sum;
        sum += x * factor;
        factor += factor;
    } while (sum != before);
    return sum;
}

/* Corrects for registers with the highest rank. */
static double tau(double x)
{
    if (x == 0 || x == 1) {
        return 0;
    }
    double factor = 1;
    double sum = 1 - x;
    double before;
    do {
        x = sqrt(x);
        before = sum;
        factor *= 0.5;
        sum -= (1 - x) * (1 - x) * factor;
    } while (sum != before);
    return sum / 3;
}

/* `counts` has the number of registers with each rank. */
static uint64_t estimate(const unsigned counts[RANKS])
{
    static const double alpha = 0.721347520444481703680; /* 1 / (2 ln 2) */
    static const double m = HYPERLOGLOG_REGISTERS;
    double sum = m * tau((m - counts[RANK_MAX]) / m);
    for (int rank = RANK_MAX - 1; rank > 0; rank--) {
        sum = (sum + counts[rank]) * 0.5;
    }
    sum += m * sigma(counts[0] / m);
    return (uint64_t)llround(alpha * m * m / sum);
}

uint64_t hyperloglog_estimate(const uint8_t *registers)
{
    unsigned counts[RANKS] = {0};
    count_ranks(registers, counts);
    return estimate(counts);
}

bool hyperloglog_count(struct slice value, uint64_t *ret_count)
{
    unsigned counts[RANKS] = {0};
    if (hyperloglog_is_dense(value)) {
        uint8_t registers[HYPERLOGLOG_REGISTERS] = {0};
        merge_dense(value.data + HEADER_SIZE, registers);
        count_ranks(registers, counts);
    } else if (!count_sparse(value, counts)) {
        return false;
    }
    *ret_count = estimate(counts);
    return true;
}
