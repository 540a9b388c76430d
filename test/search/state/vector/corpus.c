/* Each cluster has a center, and spreads in a few directions of its own, as embeddings do. */
#include "corpus.h"

#include "base/amounts.h"
#include "base/hash.h"
#include "base/memory.h"

#include <math.h>
#include <setjmp.h>
#include <stdlib.h>

#include <cmocka.h>

enum { CLUSTERS = 12, DIRECTIONS = 7, IDENTITY = 7, RECALL_QUERIES = 20 };

static double uniform(struct prng *prng)
{
    return (int32_t)prng_next(prng) / 0x1p31;
}

static double choose_length(struct corpus *corpus)
{
    static const int exponents[VECTOR_UINT8 + 1] = {[VECTOR_FLOAT32] = 140,
                                                    [VECTOR_FLOAT64] = 1060,
                                                    [VECTOR_FLOAT16] = 20,
                                                    [VECTOR_BFLOAT16] = 130};
    const double unit = corpus->options.type >= VECTOR_INT8 ? 30 : 1;
    const double random = uniform(&corpus->prng);
    if (corpus->shape == SHAPE_EXTREMES && prng_chance(&corpus->prng, 1, corpus->size % 8 + 1)) {
        return ldexp(unit, (int)fmin(random * exponents[corpus->options.type], 1020));
    }
    return corpus->shape == SHAPE_LENGTHS ? unit * exp2(3 * random) : unit;
}

static void generate(struct corpus *corpus, uint8_t *blob)
{
    const enum vector_type type = corpus->options.type;
    const bool is_duplicate = corpus->shape == SHAPE_DUPLICATES && prng_chance(&corpus->prng, 1, 2);
    const uint64_t cluster = prng_between(&corpus->prng, 0, CLUSTERS - 1);
    const double length = is_duplicate && cluster == 0 ? 0 : choose_length(corpus);
    const double spread = corpus->shape == SHAPE_TIGHT ? 0.002 : 0.6;
    double weights[DIRECTIONS + 1] = {1};
    for (size_t i = 1; i <= DIRECTIONS && !is_duplicate; i++) {
        weights[i] = spread * uniform(&corpus->prng);
    }
    struct prng layout;
    prng_init(&layout, cluster);
    for (size_t dimension = 0; dimension < corpus->options.dimensions; dimension++) {
        const uint64_t directions = prng_next(&layout);
        double number = corpus->shape == SHAPE_OFFSET ? 1000 : 0;
        for (size_t i = 0; i <= DIRECTIONS; i++) {
            number += weights[i] * (int8_t)(directions >> 8 * i) / 128;
        }
        number *= corpus->shape == SHAPE_OUTLIERS && dimension < 2 ? 300 * length : length;
        number = type == VECTOR_UINT8 ? fabs(number) : number;
        while (!vector_set(type, blob, dimension, type >= VECTOR_INT8 ? rint(number) : number)) {
            number /= 2;
        }
    }
}

static uint8_t *blob_of(const struct corpus *corpus, size_t document, size_t position)
{
    return corpus->blobs + (position * corpus->size + document) * vector_size(&corpus->options);
}

void corpus_init(struct corpus *corpus, struct vector_options options, enum shape shape,
                 uint32_t size, uint64_t seed)
{
    *corpus = (struct corpus){.options = options,
                              .shape = shape,
                              .size = size,
                              .counts = memory_new(size, 1),
                              .blobs = memory_new(size, CORPUS_VECTORS_MAX * vector_size(&options)),
                              .pool = vector_pool_new()};
    prng_init(&corpus->prng, seed);
    corpus->index = vector_index_new(corpus->pool, &options, IDENTITY);
    vector_index_end_scan(corpus->index);
}

void corpus_done(struct corpus *corpus)
{
    vector_index_drop(corpus->index);
    corpus_settle(corpus);
    assert_int_equal(vector_pool_memory(corpus->pool), 0);
    vector_pool_free(corpus->pool);
    free(corpus->counts);
    free(corpus->blobs);
}

void corpus_put(struct corpus *corpus, uint32_t document)
{
    struct slice blobs[CORPUS_VECTORS_MAX];
    for (size_t i = 0; i < CORPUS_VECTORS_MAX; i++) {
        blobs[i] = slice_of(blob_of(corpus, document, i), vector_size(&corpus->options));
    }
    vector_index_put(corpus->index, document, hash_bytes(&document, sizeof document), blobs,
                     corpus->counts[document]);
}

void corpus_change(struct corpus *corpus, uint32_t document, size_t count)
{
    corpus->counts[document] = (uint8_t)count;
    for (size_t i = 0; i < count; i++) {
        generate(corpus, blob_of(corpus, document, i));
    }
    corpus_put(corpus, document);
}

void corpus_change_any(struct corpus *corpus)
{
    const uint32_t document = (uint32_t)prng_between(&corpus->prng, 0, corpus->size - 1);
    corpus_change(corpus, document, prng_between(&corpus->prng, 0, CORPUS_VECTORS_MAX));
}

void corpus_fill(struct corpus *corpus)
{
    for (uint32_t document = 0; document < corpus->size; document++) {
        corpus_change(corpus, document, 1);
    }
}

void corpus_reopen(struct corpus *corpus)
{
    vector_index_drop(corpus->index);
    corpus->index = vector_index_new(corpus->pool, &corpus->options, IDENTITY);
    for (uint32_t document = corpus->size; document-- > 0;) {
        corpus_put(corpus, document);
    }
    vector_index_end_scan(corpus->index);
}

bool corpus_step(struct corpus *corpus)
{
    struct vector_job *job;
    const bool has_worked = vector_pool_step(corpus->pool, &job);
    if (job != NULL) {
        vector_job_run(job);
        vector_job_finish(job);
    }
    return has_worked;
}

void corpus_settle(struct corpus *corpus)
{
    while (corpus_step(corpus)) {
    }
}

struct trial {
    struct vector_search search;
    struct corpus *corpus;
    double *distances; /* for each document; NaN: it must not be reported, or not again */
    double limit;      /* the distance of the last true result */
    size_t reported;
    size_t hits;
};

static double on_candidate(struct vector_search *search, uint32_t document)
{
    struct trial *trial = CONTAINER_OF(search, struct trial, search);
    const double distance = trial->distances[document];
    assert_true(!isnan(distance));
    trial->distances[document] = NAN;
    trial->reported++;
    trial->hits += distance <= trial->limit;
    return distance;
}

static bool spend(struct vector_search *search, uint64_t work, uint64_t scratch_size)
{
    (void)scratch_size;
    struct corpus *corpus = CONTAINER_OF(search, struct trial, search)->corpus;
    corpus->work += work;
    if (corpus->on_pause != NULL) {
        corpus->on_pause(corpus);
    }
    return true;
}

static double distance_to(const struct corpus *corpus, uint32_t document, const uint8_t *blob)
{
    double nearest = NAN;
    for (size_t i = 0; i < corpus->counts[document]; i++) {
        const double one = vector_distance(&corpus->options, blob, blob_of(corpus, document, i));
        assert_true(!isnan(one));
        nearest = fmin(nearest, one);
    }
    return nearest;
}

/* Sets the limit to the k-th distance. Returns k, or the number of documents if that is less. */
static size_t find_limit(struct trial *trial, size_t k)
{
    double *lowest = memory_new(k + 1, sizeof *lowest);
    size_t count = 0;
    for (size_t i = 0; i < trial->corpus->size; i++) {
        if (!isnan(trial->distances[i])) {
            size_t at = count;
            for (; at > 0 && lowest[at - 1] > trial->distances[i]; at--) {
                lowest[at] = lowest[at - 1];
            }
            lowest[at] = trial->distances[i];
            count += count < k;
        }
    }
    trial->limit = lowest[minus(count, 1)];
    free(lowest);
    return count;
}

double corpus_search(struct corpus *corpus, struct vector_query query, unsigned percent)
{
    uint8_t *blob = memory_new(1, vector_size(&corpus->options));
    uint32_t *filter = memory_new(corpus->size, sizeof *filter);
    struct trial trial = {
        .search = {&query, percent < 100 ? filter : NULL, 0, on_candidate, spend, NULL},
        .corpus = corpus,
        .distances = memory_new(corpus->size, sizeof(double))};
    generate(corpus, blob);
    for (uint32_t document = corpus->size; document-- > 0;) {
        trial.distances[document] = NAN;
        if (percent == 100 || prng_chance(&corpus->prng, percent, 100)) {
            filter[trial.search.filter_count++] = document;
            trial.distances[document] = distance_to(corpus, document, blob);
        }
    }
    const size_t k = find_limit(&trial, query.k > 0 ? query.k : prng_between(&corpus->prng, 1, 40));
    query.blob = slice_of(blob, vector_size(&corpus->options));
    query.radius = trial.limit;
    (query.k > 0 ? vector_index_nearest : vector_index_within)(corpus->index, &trial.search);
    assert_true(trial.reported >= k);
    const bool is_exact = query.is_exact || query.k == 0 || !corpus->options.has_graph;
    for (size_t i = 0; is_exact && i < corpus->size; i++) {
        assert_false(trial.distances[i] <= trial.limit);
    }
    corpus->rescored += trial.reported;
    free(blob);
    free(filter);
    free(trial.distances);
    return trial.hits >= k ? 1 : (double)trial.hits / (double)k;
}

double corpus_recall(struct corpus *corpus, uint32_t ef, unsigned percent)
{
    double sum = 0;
    for (size_t i = 0; i < RECALL_QUERIES; i++) {
        sum += corpus_search(corpus, (struct vector_query){.k = 10, .ef = ef}, percent);
    }
    return sum / (double)RECALL_QUERIES;
}
