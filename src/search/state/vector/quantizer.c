/*
 * For centered vectors x and y, the estimate is bias(x) + bias(y) - x·y. The bias is |x|²/2 for
 * Euclidean distances, and -center·x for IP. Lower bounds follow from the triangle inequality and
 * from the Cauchy-Schwarz inequality, with margins for every rounding.
 */
#include "search/state/vector/quantizer.h"

#include "base/double_bits.h"
#include "base/memory.h"
#include "base/pause.h"

#include <float.h>
#include <math.h>

enum {
    PACKED_DIMENSIONS_MIN = 256,
    UNIT_EXPONENT_MAX = 400, /* Estimates times the squared unit stay finite. */
};

/* A precise dimension varies this much more than the average. */
constexpr double OUTLIER_FACTOR = 4;
constexpr double LIKELY_DEVIATIONS = 3;

static const double NUMBER_MAX = 1e15;     /* Sums of squares of such numbers fit into a float. */
static const double SINGLE_MARGIN = 3e-7;  /* relative; covers roundings to float */
static const double DOUBLE_MARGIN = 2e-11; /* relative; covers the longest sum of doubles */

/* Unlike fmax, this needs no library call. */
static inline double higher(double a, double b)
{
    return a > b ? a : b;
}

static inline double clamp(double number, double limit)
{
    return higher(number < limit ? number : limit, -limit);
}

static inline double round_to_integer(double number)
{
    return (number + 0x1.8p52) - 0x1.8p52;
}

/* Returns the factor that gives the numbers a norm of 1. It is 0 for a zero vector, and infinite if
 * FLOAT64 numbers are too extreme to be squared. */
static double normalizing_factor(const double *numbers, size_t count)
{
    double squares = 0;
    double largest = 0;
    for (size_t i = 0; i < count; i++) {
        squares += numbers[i] * numbers[i];
        largest = higher(largest, fabs(numbers[i]));
    }
    if (largest == 0) {
        return 0;
    }
    return largest > 1e-140 && largest < 1e140 ? 1 / sqrt(squares) : INFINITY;
}

/* ---- training ---- */

/* Sets the center to the medians, and `numbers` to the spread of each dimension. Both ignore a few
 * extreme vectors. Returns the largest typical magnitude. */
static double measure_sample(struct quantizer *quantizer, const uint8_t *const sample[])
{
    enum { COUNT = QUANTIZER_SAMPLE_COUNT, IGNORED = COUNT / 8 };
    const struct vector_options *options = &quantizer->options;
    double factors[COUNT];
    for (size_t i = 0; i < COUNT; i++) {
        vector_get(options->type, sample[i], 0, options->dimensions, quantizer->numbers);
        const double factor = options->metric == VECTOR_COSINE
                                  ? normalizing_factor(quantizer->numbers, options->dimensions)
                                  : 1;
        factors[i] = isinf(factor) ? 0 : factor;
    }
    double magnitude = 0;
    for (size_t dimension = 0; dimension < options->dimensions; dimension++) {
        double sorted[COUNT] = {0};
        for (size_t i = 0; i < COUNT; i++) {
            double number;
            vector_get(options->type, sample[i], dimension, 1, &number);
            number = clamp(number * factors[i], ldexp(1, UNIT_EXPONENT_MAX));
            size_t at = i;
            for (; at > 0 && sorted[at - 1] > number; at--) {
                sorted[at] = sorted[at - 1];
            }
            sorted[at] = number;
        }
        quantizer->center[dimension] = sorted[COUNT / 2];
        quantizer->numbers[dimension] = sorted[COUNT - 1 - IGNORED] - sorted[IGNORED];
        magnitude = higher(magnitude, higher(-sorted[IGNORED], sorted[COUNT - 1 - IGNORED]));
        pause_point((uint64_t)COUNT * PAUSE_COMPARE);
    }
    return magnitude;
}

static size_t round_up(size_t count, size_t step)
{
    return (count + step - 1) / step * step;
}

static size_t packed_size(size_t count)
{
    return round_up(count, PACKED_BLOCK_COUNT) / PACKED_BLOCK_COUNT * PACKED_BLOCK_SIZE;
}

static bool should_pack(const struct vector_options *options)
{
    return options->has_graph && options->dimensions >= PACKED_DIMENSIONS_MIN &&
           packed_size(options->dimensions) < options->dimensions;
}

static size_t padded(const struct vector_options *options)
{
    return round_up(options->dimensions,
                    should_pack(options) ? PACKED_BLOCK_COUNT : KERNEL_CODE_STEP);
}

static void choose_precise(struct quantizer *quantizer, double spreads[])
{
    const uint32_t dimensions = quantizer->options.dimensions;
    if (dimensions <= PRECISE_MAX) {
        for (uint32_t i = 0; i < dimensions; i++) {
            quantizer->precise[quantizer->precise_count++] = i;
        }
        return;
    }
    quantizer->is_packed = should_pack(&quantizer->options);
    quantizer->integer_count = (uint32_t)padded(&quantizer->options);
    quantizer->integers_size =
        quantizer->is_packed ? (uint32_t)packed_size(dimensions) : quantizer->integer_count;
    for (uint32_t count = 1; count <= PRECISE_MAX; count++) {
        uint32_t widest = 0;
        for (uint32_t i = 0; i < dimensions; i++) {
            widest = spreads[i] > spreads[widest] ? i : widest;
        }
        const double spread = spreads[widest];
        spreads[widest] = 0;
        double rest = 0;
        for (uint32_t i = 0; i < dimensions; i++) {
            rest += spreads[i];
        }
        quantizer->precise[count - 1] = widest;
        if (spread > OUTLIER_FACTOR * rest / (dimensions - count)) {
            quantizer->precise_count = count;
        }
    }
}

size_t quantizer_memory(const struct vector_options *options)
{
    return sizeof(struct quantizer) + padded(options) * (2 * sizeof(double) + sizeof(int16_t));
}

struct quantizer *quantizer_new(const struct vector_options *options,
                                const uint8_t *const sample[QUANTIZER_SAMPLE_COUNT])
{
    struct quantizer *quantizer = memory_new(1, quantizer_memory(options));
    quantizer->options = *options;
    quantizer->kernels = kernels_fastest();
    quantizer->center = (void *)(quantizer + 1);
    quantizer->numbers = quantizer->center + padded(options);
    quantizer->weights = (void *)(quantizer->numbers + padded(options));
    const double magnitude = measure_sample(quantizer, sample);
    choose_precise(quantizer, quantizer->numbers);
    quantizer->unit = options->metric == VECTOR_COSINE || magnitude == 0
                          ? 1
                          : ldexp(1, (int)clamp(ilogb(magnitude), UNIT_EXPONENT_MAX));
    double squares = 0;
    for (size_t i = 0; i < options->dimensions; i++) {
        quantizer->center[i] /= quantizer->unit;
        squares += quantizer->center[i] * quantizer->center[i];
    }
    quantizer->center_norm = sqrt(squares);
    return quantizer;
}

/* ---- encoding ---- */

/* Leaves the centered vector in `numbers`, except for its precise dimensions. Returns a probe that
 * lacks the contribution of `numbers`. */
static struct probe center_vector(struct quantizer *quantizer, const uint8_t *blob)
{
    const struct vector_options *options = &quantizer->options;
    double *numbers = quantizer->numbers;
    vector_get(options->type, blob, 0, options->dimensions, numbers);
    double factor = options->metric == VECTOR_COSINE
                        ? normalizing_factor(numbers, options->dimensions)
                        : 1 / quantizer->unit;
    const bool is_extreme = isinf(factor);
    factor = is_extreme ? 0 : factor;
    double squares = 0;
    double along_center = 0;
    for (size_t i = 0; i < options->dimensions; i++) {
        const double number = clamp(numbers[i] * factor - quantizer->center[i], NUMBER_MAX);
        squares += number * number;
        along_center += number * quantizer->center[i];
        numbers[i] = number;
    }
    struct probe probe = {.norm = sqrt(squares) + FLT_MIN};
    probe.error = is_extreme || probe.norm > NUMBER_MAX / 2 ? INFINITY : FLT_MIN;
    if (options->metric == VECTOR_IP) {
        probe.bias = -along_center;
    } else if (factor == 0) {
        probe.bias = 0.5; /* as for a unit vector that is orthogonal to all others */
    }
    for (size_t i = 0; i < quantizer->precise_count; i++) {
        probe.precise[i] = numbers[quantizer->precise[i]];
        numbers[quantizer->precise[i]] = 0;
    }
    return probe;
}

/* Replaces `numbers` with integers of at most `limit`, and completes the probe. */
static void round_numbers(struct quantizer *quantizer, double limit, struct probe *probe)
{
    /* The kernels sum in 32 bits. Rounding adds less than 1 for each dimension. */
    enum { SUM_MAX = INT32_MAX / INT8_MAX - VECTOR_DIMENSIONS_MAX };
    double *numbers = quantizer->numbers;
    double largest = 0;
    double sum = 0;
    for (size_t i = 0; i < quantizer->integer_count; i++) {
        largest = higher(largest, fabs(numbers[i]));
        sum += fabs(numbers[i]);
    }
    const double step = higher(higher(largest / limit, sum / (double)SUM_MAX), FLT_MIN);
    const double inverse = 1 / step;
    double squares = 0;
    double errors = 0;
    double mixed = 0;
    for (size_t i = 0; i < quantizer->integer_count; i++) {
        const double exact = numbers[i] * inverse;
        const double rounded = round_to_integer(exact);
        squares += rounded * rounded;
        errors += (exact - rounded) * (exact - rounded);
        mixed += (exact - rounded) * rounded;
        numbers[i] = rounded;
    }
    /* This scale makes the error orthogonal to the vector, so that it hardly affects the products
     * with similar vectors. */
    const double scale = (float)(step * (1 + (errors + mixed) / higher(squares + mixed, 1)));
    const double stretch = scale * inverse - 1;
    errors = higher(errors - 2 * stretch * mixed + stretch * stretch * squares, 0);
    probe->scale = scale;
    probe->error += sqrt(errors) * step + SINGLE_MARGIN * probe->norm;
    probe->bias += quantizer->options.metric == VECTOR_IP ? 0 : squares * scale * scale / 2;
}

static double integer_max(const struct quantizer *quantizer)
{
    return quantizer->is_packed ? PACKED_MAX : INT8_MAX;
}

/* Returns the sum of the numbers. */
static int32_t store_bytes(const double *numbers, size_t count, int8_t *ret_bytes)
{
    int32_t sum = 0;
    for (size_t i = 0; i < count; i++) {
        ret_bytes[i] = (int8_t)numbers[i];
        sum += ret_bytes[i];
    }
    return sum;
}

static uint16_t round_error_up(float error)
{
    const uint32_t bits = float_to_bits(error);
    return (uint16_t)((bits + UINT16_MAX) >> 16);
}

static inline float error_of(const struct code *code)
{
    const uint32_t bits = (uint32_t)code->error << 16;
    return float_from_bits(bits);
}

void quantizer_encode(struct quantizer *quantizer, const uint8_t *blob, struct code *ret_code)
{
    struct probe probe = center_vector(quantizer, blob);
    round_numbers(quantizer, integer_max(quantizer), &probe);
    ret_code->scale = (float)probe.scale;
    ret_code->bias = (float)probe.bias;
    ret_code->error = round_error_up((float)probe.error);
    for (size_t i = 0; i < quantizer->precise_count; i++) {
        ret_code->precise[i] = (float)probe.precise[i];
    }
    void *integers = ret_code->precise + quantizer->precise_count;
    if (!quantizer->is_packed) {
        store_bytes(quantizer->numbers, quantizer->integer_count, integers);
        return;
    }
    for (size_t i = 0; i < quantizer->integer_count; i += PACKED_BLOCK_COUNT) {
        kernels_pack_block(quantizer->numbers + i, (uint8_t *)integers + packed_size(i));
    }
}

void quantizer_probe(struct quantizer *quantizer, const uint8_t *blob, struct probe *ret_probe)
{
    *ret_probe = center_vector(quantizer, blob);
    round_numbers(quantizer, quantizer->is_packed ? INT8_MAX : INT16_MAX, ret_probe);
    ret_probe->weights = quantizer->weights;
    if (quantizer->is_packed) {
        ret_probe->offset =
            PACKED_OFFSET *
            store_bytes(quantizer->numbers, quantizer->integer_count, quantizer->weights);
        return;
    }
    int16_t *weights = quantizer->weights;
    const double *numbers = quantizer->numbers;
    for (size_t i = 0, count = quantizer->integer_count; i < count; i++) {
        weights[i] = (int16_t)numbers[i];
    }
}

/* ---- estimates ---- */

static inline const void *integers_of(const struct quantizer *quantizer, const struct code *code)
{
    return code->precise + quantizer->precise_count;
}

static inline double precise_term(const struct quantizer *quantizer, double a, double b)
{
    return quantizer->options.metric == VECTOR_IP ? -(a * b) : (a - b) * (a - b) / 2;
}

float code_estimate(const struct quantizer *quantizer, const struct code *a, const struct code *b)
{
    const struct kernels *kernels = quantizer->kernels;
    const void *x = integers_of(quantizer, a);
    const void *y = integers_of(quantizer, b);
    const size_t size = quantizer->integers_size;
    const int32_t product =
        quantizer->is_packed ? kernels->multiply_packed(x, y, size) : kernels->multiply(x, y, size);
    double estimate = (double)a->bias + b->bias - (double)a->scale * b->scale * product;
    for (size_t i = 0; i < quantizer->precise_count; i++) {
        estimate += precise_term(quantizer, a->precise[i], b->precise[i]);
    }
    return (float)estimate;
}

double probe_estimate(const struct quantizer *quantizer, const struct probe *probe,
                      const struct code *code)
{
    const struct kernels *kernels = quantizer->kernels;
    const void *x = integers_of(quantizer, code);
    const size_t size = quantizer->integers_size;
    const int32_t product = quantizer->is_packed
                                ? kernels->weigh_packed(x, probe->weights, size) - probe->offset
                                : kernels->weigh(x, probe->weights, size);
    double estimate = probe->bias + code->bias - probe->scale * code->scale * product;
    for (size_t i = 0; i < quantizer->precise_count; i++) {
        estimate += precise_term(quantizer, probe->precise[i], code->precise[i]);
    }
    return estimate;
}

/* Returns how far the inner product of the originals can be from that of probe and code. */
static double product_error(const struct quantizer *quantizer, const struct probe *probe,
                            const struct code *code)
{
    const double center = quantizer->center_norm;
    const double integers_norm_max =
        code->scale * integer_max(quantizer) * sqrt(quantizer->integer_count);
    const double norm_max = error_of(code) / SINGLE_MARGIN; /* see round_numbers */
    return probe->norm * error_of(code) + probe->error * integers_norm_max +
           DOUBLE_MARGIN * (probe->norm + center) * (norm_max + center);
}

/* Returns a lower bound on the distance. `cosine` limits how closely the rounding error may align
 * with the other vector (for IP) or with the difference of the vectors. */
static inline double bound_of(const struct quantizer *quantizer, const struct probe *probe,
                              const struct code *code, double estimate, double cosine)
{
    const double errors = probe->error + error_of(code);
    if (isinf(errors)) {
        return -INFINITY;
    }
    estimate -= SINGLE_MARGIN * (fabs(probe->bias) + fabsf(code->bias)) + FLT_MIN;
    const double squared_unit = quantizer->unit * quantizer->unit;
    double bound;
    if (quantizer->options.metric == VECTOR_IP) {
        const double product = quantizer->center_norm * quantizer->center_norm - estimate;
        bound = 1 - (product + cosine * product_error(quantizer, probe, code)) * squared_unit;
    } else {
        const double along = cosine * errors;
        const double squared_across = errors * errors - along * along;
        const double length = higher(sqrt(higher(2 * estimate - squared_across, 0)) - along, 0);
        bound = quantizer->options.metric == VECTOR_L2 ? length * length * squared_unit
                                                       : length * length / 2 - DOUBLE_MARGIN;
    }
    return bound - SINGLE_MARGIN * fabs(bound) - DBL_MIN;
}

double probe_lower_bound(const struct quantizer *quantizer, const struct probe *probe,
                         const struct code *code)
{
    return bound_of(quantizer, probe, code, probe_estimate(quantizer, probe, code), 1);
}

/* The cosine of a random direction in n dimensions has a standard deviation of 1/sqrt(n). */
double probe_likely_bound(const struct quantizer *quantizer, const struct probe *probe,
                          const struct code *code, double estimate)
{
    const double cosine =
        quantizer->is_packed ? LIKELY_DEVIATIONS / sqrt(quantizer->options.dimensions) : 1;
    return bound_of(quantizer, probe, code, estimate, cosine);
}
