/*
 * A simple model of the map: an array of keys with linear search. It implements every operation a
 * second time, from its description.
 */
#ifndef TEST_KV_MODEL_H
#define TEST_KV_MODEL_H

#include "store/encoding/command.h"
#include "store/tree/item.h"

enum { MODEL_KEYS = 40 };

struct model_entry {
    char name[8]; /* "k-00", ... */
    bool stored;
    struct item_facts facts;
    struct buf value;
};

struct model {
    uint64_t index;
    uint64_t time_ms;
    struct model_entry entries[MODEL_KEYS];
    struct buf data; /* data of the last reply */
};

struct model *model_new(void);
void model_free(struct model *model);

/* Returns the entry of a key. */
struct model_entry *model_entry(struct model *model, struct slice key);

/* Whether the key exists: it is stored and has not expired. */
bool model_has(const struct model *model, const struct model_entry *entry);

uint64_t model_count_stored(const struct model *model);

/* Returns the stored key with the earliest expiry, or NULL if none expires. */
struct model_entry *model_first_to_go(struct model *model);

/* Removes up to this many expired keys. */
uint64_t model_purge(struct model *model, uint64_t count_max);

/* Executes one command that is no batch. The reply's data are valid until the next command. */
struct reply model_carry_out(struct model *model, const struct command *command);

#endif
