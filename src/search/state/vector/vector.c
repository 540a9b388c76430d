/* Distances are summed in double precision, where only FLOAT64 numbers can overflow or vanish. */
#include "search/state/vector/vector.h"

#include "search/state/vector/kernels.h"

#include <float.h>
#include <math.h>

enum { BLOCK_COUNT = 128 }; /* numbers that are converted at a time */

static const uint8_t number_sizes[] = {
    [VECTOR_FLOAT32] = 4,  [VECTOR_FLOAT64] = 8, [VECTOR_FLOAT16] = 2,
    [VECTOR_BFLOAT16] = 2, [VECTOR_INT8] = 1,    [VECTOR_UINT8] = 1,
};

size_t vector_size(const struct vector_options *options)
{
    return (size_t)options->dimensions * number_sizes[options->type];
}

bool vector_is_valid(const struct vector_options *options, struct slice blob)
{
    /* The exponent fields of the numbers in eight bytes. Adding 1 to a field carries into the sign
     * bit only for infinity and NaN. */
    static const uint64_t exponent_masks[VECTOR_UINT8 + 1] = {
        [VECTOR_FLOAT32] = 0x7f8000007f800000,
        [VECTOR_FLOAT64] = 0x7ff0000000000000,
        [VECTOR_FLOAT16] = 0x7c007c007c007c00,
        [VECTOR_BFLOAT16] = 0x7f807f807f807f80,
    };
    if (blob.size != vector_size(options)) {
        return false;
    }
    const uint64_t mask = exponent_masks[options->type];
    const uint64_t ones = mask & ~(mask << 1);
    uint8_t tail[8] = {0};
    memcpy(tail, blob.data + blob.size / 8 * 8, blob.size % 8);
    uint64_t sums = (get_u64(tail) & mask) + ones;
    for (size_t i = 0; i < blob.size / 8; i++) {
        sums |= (get_u64(blob.data + 8 * i) & mask) + ones;
    }
    return (sums & ~mask) == 0;
}

union single_bits {
    float number;
    uint32_t bits;
};

union double_bits {
    double number;
    uint64_t bits;
};

/* Rounds to the nearest 16-bit floating-point number with that many bits of fraction. */
static bool set_short_float(uint8_t *at, double number, int fraction_bits)
{
    const int exponent_min = 2 - (1 << (14 - fraction_bits));
    const int exponent = fabs(number) < ldexp(1, exponent_min) ? exponent_min : ilogb(number);
    const int significand = (int)rint(ldexp(fabs(number), fraction_bits - exponent));
    const int bits = ((exponent - exponent_min) << fraction_bits) + significand;
    if (bits >> fraction_bits >= 0x7fff >> fraction_bits) {
        return false;
    }
    put_u16(at, (uint16_t)(signbit(number) ? bits | 0x8000 : bits));
    return true;
}

static bool set_byte(uint8_t *at, double number, int lowest)
{
    if (number < lowest || number > lowest + UINT8_MAX || number != rint(number)) {
        return false;
    }
    *at = (uint8_t)(int)number;
    return true;
}

bool vector_set(enum vector_type type, uint8_t *blob, size_t index, double number)
{
    uint8_t *at = blob + index * number_sizes[type];
    if (!isfinite(number) || (type == VECTOR_FLOAT32 && !isfinite((float)number))) {
        return false;
    }
    switch (type) {
    case VECTOR_FLOAT32:
        put_u32(at, (union single_bits){.number = (float)number}.bits);
        return true;
    case VECTOR_FLOAT64:
        put_u64(at, (union double_bits){.number = number}.bits);
        return true;
    case VECTOR_FLOAT16:
        return set_short_float(at, number, 10);
    case VECTOR_BFLOAT16:
        return set_short_float(at, number, 7);
    case VECTOR_INT8:
        return set_byte(at, number, INT8_MIN);
    default:
        return set_byte(at, number, 0);
    }
}

static float single_of(uint32_t bits)
{
    return (union single_bits){.bits = bits}.number;
}

static double double_at(const uint8_t *blob, size_t index)
{
    return (union double_bits){.bits = get_u64(blob + 8 * index)}.number;
}

void vector_get(enum vector_type type, const uint8_t *blob, size_t first, size_t count,
                double ret_numbers[])
{
    const uint8_t *at = blob + first * number_sizes[type];
    switch (type) {
    case VECTOR_FLOAT32:
        for (size_t i = 0; i < count; i++) {
            ret_numbers[i] = single_of(get_u32(at + 4 * i));
        }
        break;
    case VECTOR_FLOAT64:
        for (size_t i = 0; i < count; i++) {
            ret_numbers[i] = double_at(at, i);
        }
        break;
    case VECTOR_FLOAT16:
        for (size_t i = 0; i < count; i++) {
            const uint32_t bits = get_u16(at + 2 * i);
            /* The factor is the difference between the biases of the exponents. */
            ret_numbers[i] = single_of((bits & 0x8000) << 16 | (bits & 0x7fff) << 13) * 0x1p112;
        }
        break;
    case VECTOR_BFLOAT16:
        for (size_t i = 0; i < count; i++) {
            ret_numbers[i] = single_of((uint32_t)get_u16(at + 2 * i) << 16);
        }
        break;
    default:
        for (size_t i = 0; i < count; i++) {
            ret_numbers[i] = type == VECTOR_INT8 ? (int8_t)at[i] : at[i];
        }
    }
}

static double cosine_distance(double ab, double aa, double bb)
{
    return aa == 0 || bb == 0 ? 1 : fmin(fmax(1 - ab / sqrt(aa * bb), 0), 2);
}

/* Returns a power of two that brings the largest FLOAT64 number of a blob close to 1. */
static int normalizing_exponent(const uint8_t *blob, size_t count)
{
    double largest = DBL_MIN;
    for (size_t i = 0; i < count; i++) {
        const double magnitude = fabs(double_at(blob, i));
        largest = magnitude > largest ? magnitude : largest;
    }
    return -ilogb(largest);
}

static double double_distance(const struct vector_options *options, const uint8_t *a,
                              const uint8_t *b)
{
    double ab = 0;
    if (options->metric == VECTOR_L2) {
        for (size_t i = 0; i < options->dimensions; i++) {
            const double difference = double_at(a, i) - double_at(b, i);
            ab += difference * difference;
        }
        return ab;
    }
    const int a_exponent = normalizing_exponent(a, options->dimensions);
    const int b_exponent = normalizing_exponent(b, options->dimensions);
    const double a_factor = ldexp(1, a_exponent);
    const double b_factor = ldexp(1, b_exponent);
    double aa = 0;
    double bb = 0;
    for (size_t i = 0; i < options->dimensions; i++) {
        const double x = double_at(a, i) * a_factor;
        const double y = double_at(b, i) * b_factor;
        ab += x * y;
        aa += x * x;
        bb += y * y;
    }
    return options->metric == VECTOR_IP ? 1 - ldexp(ab, -a_exponent - b_exponent)
                                        : cosine_distance(ab, aa, bb);
}

/* Converts a block to FLOAT32, and pads it with zeros for the kernels. Returns the padded count. */
static size_t get_block(const struct vector_options *options, const uint8_t *blob, size_t first,
                        float ret_block[BLOCK_COUNT])
{
    const size_t left = options->dimensions - first;
    size_t count = left < BLOCK_COUNT ? left : BLOCK_COUNT;
    double numbers[BLOCK_COUNT];
    vector_get(options->type, blob, first, count, numbers);
    for (size_t i = 0; i < count; i++) {
        ret_block[i] = (float)numbers[i];
    }
    while (count % KERNEL_LANES != 0) {
        ret_block[count++] = 0;
    }
    return count;
}

static void add_terms(enum vector_metric metric, const void *a, const void *b, size_t count,
                      struct lane_products *lanes)
{
    if (metric == VECTOR_L2) {
        kernels_fastest()->add_squared_differences(a, b, count, lanes->ab);
    } else {
        kernels_fastest()->add_products(a, b, count, lanes);
    }
}

static double sum_lanes(const double lanes[KERNEL_LANES])
{
    double sum = 0;
    for (size_t i = 0; i < KERNEL_LANES; i++) {
        sum += lanes[i];
    }
    return sum;
}

double vector_distance(const struct vector_options *options, const uint8_t *a, const uint8_t *b)
{
    if (options->type == VECTOR_FLOAT64) {
        return double_distance(options, a, b);
    }
    struct lane_products lanes = {0};
    size_t done = 0;
    if (options->type == VECTOR_FLOAT32 && BYTE_ORDER == LITTLE_ENDIAN) {
        done = options->dimensions - options->dimensions % KERNEL_LANES;
        add_terms(options->metric, a, b, done, &lanes);
    }
    for (; done < options->dimensions; done += BLOCK_COUNT) {
        float x[BLOCK_COUNT];
        float y[BLOCK_COUNT];
        get_block(options, a, done, x);
        add_terms(options->metric, x, y, get_block(options, b, done, y), &lanes);
    }
    double distance = sum_lanes(lanes.ab);
    if (options->metric == VECTOR_IP) {
        distance = 1 - distance;
    } else if (options->metric == VECTOR_COSINE) {
        distance = cosine_distance(distance, sum_lanes(lanes.aa), sum_lanes(lanes.bb));
    }
    return isnormal((float)distance) ? (float)distance : distance;
}
