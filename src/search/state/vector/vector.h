/* Vectors as clients store them: their formats, and the exact distance between two of them. */
#ifndef SEARCH_STATE_VECTOR_VECTOR_H
#define SEARCH_STATE_VECTOR_VECTOR_H

#include "base/bytes.h"

enum { VECTOR_DIMENSIONS_MAX = 32768, VECTOR_M_MAX = 512, VECTOR_EF_MAX = 1024 * 1024 };

enum vector_type {
    VECTOR_FLOAT32,
    VECTOR_FLOAT64,
    VECTOR_FLOAT16,
    VECTOR_BFLOAT16,
    VECTOR_INT8,
    VECTOR_UINT8,
};

enum vector_metric { VECTOR_L2, VECTOR_IP, VECTOR_COSINE };

struct vector_options {
    enum vector_type type;
    enum vector_metric metric;
    uint32_t dimensions;
    bool has_graph; /* HNSW instead of FLAT. The other fields are for the graph. */
    uint32_t m;
    uint32_t ef_construction;
    uint32_t ef_runtime; /* 0: the definition has none */
    double epsilon;
};

struct vector_query {
    struct slice blob; /* It has passed vector_is_valid. */
    uint64_t k;        /* of KNN */
    double radius;     /* of VECTOR_RANGE */
    uint32_t ef;       /* 0: that of the field */
    double epsilon;    /* the same */
    bool is_exact;     /* HYBRID_POLICY ADHOC_BF */
};

/* Returns the size of a blob. */
size_t vector_size(const struct vector_options *options);

/* Whether the blob has that size, and only finite numbers. */
bool vector_is_valid(const struct vector_options *options, struct slice blob);

/* Stores one number of a blob. Returns false if the type cannot hold it. */
bool vector_set(enum vector_type type, uint8_t *blob, size_t index, double number);

/* Converts `count` numbers of a valid blob, from number `first` on. */
void vector_get(enum vector_type type, const uint8_t *blob, size_t first, size_t count,
                double ret_numbers[]);

/* Returns the distance between two valid blobs, which need no alignment. The result is the same on
 * every CPU, and is never NaN. As in Redis, it has single precision unless the type is FLOAT64. The
 * cosine distance to a zero vector is 1. */
double vector_distance(const struct vector_options *options, const uint8_t *a, const uint8_t *b);

#endif
