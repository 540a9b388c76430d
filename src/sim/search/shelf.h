/*
 * The shelf is the data of the search clients: a few keys of database 0, an index on the hashes
 * among them, and one on the JSON documents. This model of it is filled by reading every key from
 * the reference state machine, which has no search engine.
 */
#ifndef SIM_SEARCH_SHELF_H
#define SIM_SEARCH_SHELF_H

#include "base/bytes.h"
#include "sim/run.h"

struct kv;

/* All names begin with this, and sort before the key ranges that other clients list and delete. */
#define SHELF_PREFIX "a-shelf:"

enum {
    SHELF_KEYS = 14,
    SHELF_COVERED_KEYS = 12, /* The others lack the prefix of the indexes. */
    SHELF_WORDS = 4,
    SHELF_NUMBER_MAX = 9,
    SHELF_CLIENTS = 2,
};

enum shelf_type { SHELF_HASH, SHELF_JSON, SHELF_TYPES /* any other type, or no key */ };

/* An index has SHELF_RANK only after FT.ALTER. */
enum shelf_field { SHELF_TAGS, SHELF_TEXT, SHELF_SIZE, SHELF_POINT, SHELF_RANK, SHELF_FIELDS };

/* Any other value is a set of words, a number, or the first coordinate of a vector. */
enum { SHELF_ABSENT = -1, SHELF_INVALID = -2 };

struct shelf_document {
    enum shelf_type type;
    int values[SHELF_FIELDS];
};

struct shelf {
    uint64_t index;  /* of the entry that has led to this state */
    uint64_t due_ms; /* when something expires next */
    struct shelf_document documents[SHELF_KEYS];
    unsigned field_counts[SHELF_TYPES]; /* of the indexes; 0: there is none */
    /* The highest mark that each client has ever written. A mark tells which states a search must
     * not precede. */
    uint64_t marks[SHELF_CLIENTS];
};

extern const char *const shelf_keys[SHELF_KEYS];
extern const char *const shelf_marks[SHELF_CLIENTS];
extern const char *const shelf_indexes[SHELF_TYPES];
extern const char *const shelf_fields[SHELF_FIELDS];
extern const char *const shelf_words[SHELF_WORDS];

/* Updates a copy of the previous state. */
void shelf_scan(struct shelf *shelf, struct kv *reference);

/* Whether the text contains the word. */
bool shelf_mentions(struct slice text, const char *word);

/* ---- writes.c: each function appends words with buf_put_sized ---- */

/* `shelf` is a recent state, which makes most writes succeed. */
void shelf_put_write(struct simulation *simulation, const struct shelf *shelf, struct buf *words);

/* Appends the vector (coordinate, 1) as one word. */
void shelf_put_vector(struct buf *words, int coordinate);

#endif
