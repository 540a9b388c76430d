/*
 * Turns a vector into a code of at most about one byte per dimension, and estimates distances
 * from codes.
 *
 *     blob ─► normalize (COSINE) ─► divide by `unit` ─► subtract `center` ─┬─► precise dimensions
 *                                                                          └─► scale × integers
 *
 * The center removes an offset that all vectors share. A few dimensions stay FLOAT32: those that
 * vary far more than the rest, or all of a short vector. These choices come from a sample and only
 * affect speed, because each code records its own error.
 *
 * The integers have 8 bits. A graph of long vectors packs them into 6 bits (kernels.h), because a
 * walk mostly waits for memory, and rounding errors average out over many dimensions.
 *
 * An estimate orders vectors like the distance, but has its own scale: half the squared Euclidean
 * distance for L2 and COSINE, and the negative inner product plus a constant for IP.
 */
#ifndef SEARCH_STATE_VECTOR_QUANTIZER_H
#define SEARCH_STATE_VECTOR_QUANTIZER_H

#include "base/limits.h"
#include "search/state/vector/kernels.h"
#include "search/state/vector/vector.h"

enum { QUANTIZER_SAMPLE_COUNT = LIMIT(32, 4), PRECISE_MAX = 16 };

/* The worker thread may read everything but the scratch arrays. */
struct quantizer {
    struct vector_options options;
    const struct kernels *kernels;
    bool is_packed;
    uint32_t integer_count; /* in a code, with padding */
    uint32_t integers_size;
    uint32_t precise_count;
    uint32_t precise[PRECISE_MAX]; /* which dimensions */
    double unit;                   /* a power of two that keeps estimates within FLOAT32's range */
    double center_norm;
    double *center;
    double *numbers; /* scratch */
    void *weights;   /* scratch: those of the latest probe */
};

/* Has no padding, so that it can begin in the last two bytes of a word. */
struct __attribute__((packed)) code {
    uint16_t error; /* BFLOAT16: at least the Euclidean distance to the vector; may be infinite */
    float scale;
    float bias;      /* this vector's own term in each estimate */
    float precise[]; /* The integers follow. */
};

/* A query vector. Its weights have 16 bits, or 8 for packed codes, and so add little error. */
struct probe {
    double scale;
    double bias;
    double error;
    double norm; /* after centering */
    double precise[PRECISE_MAX];
    const void *weights;
    int32_t offset; /* what PACKED_OFFSET adds to a dot product */
};

/* May pause. Release the result with free(). */
struct quantizer *quantizer_new(const struct vector_options *options,
                                const uint8_t *const sample[QUANTIZER_SAMPLE_COUNT]);
size_t quantizer_memory(const struct vector_options *options);

void quantizer_encode(struct quantizer *quantizer, const uint8_t *blob, struct code *ret_code);

/* The probe is valid until the next call. */
void quantizer_probe(struct quantizer *quantizer, const uint8_t *blob, struct probe *ret_probe);

/* Is symmetric. */
float code_estimate(const struct quantizer *quantizer, const struct code *a, const struct code *b);
double probe_estimate(const struct quantizer *quantizer, const struct probe *probe,
                      const struct code *code);

/* Returns a number that is never above the vector_distance of the two original vectors. */
double probe_lower_bound(const struct quantizer *quantizer, const struct probe *probe,
                         const struct code *code);

/* Returns a tighter bound for approximate searches, which is rarely above the distance. `estimate`
 * is that of probe_estimate. */
double probe_likely_bound(const struct quantizer *quantizer, const struct probe *probe,
                          const struct code *code, double estimate);

static inline size_t code_size(const struct quantizer *quantizer)
{
    return sizeof(struct code) + quantizer->precise_count * sizeof(float) +
           quantizer->integers_size;
}

/* Returns the work (work_budget.h) of one estimate, including its cache misses. */
static inline uint64_t estimate_work(const struct quantizer *quantizer)
{
    return 64 + code_size(quantizer) / 3;
}

#endif
