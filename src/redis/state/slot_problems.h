/*
 * The reasons why a request would not work with shards. With the setting check-slots, a cluster
 * without shards counts them (shards/slot_check.h), and `kvapp client shard check` explains them.
 */
#ifndef REDIS_STATE_SLOT_PROBLEMS_H
#define REDIS_STATE_SLOT_PROBLEMS_H

#include "base/bytes.h"

struct command_row;
struct key_group;
struct pins;
struct resp_request;

enum slot_problem {
    /* Prefix rules solve these: */
    SLOT_CROSS_REQUEST,
    SLOT_CROSS_TRANSACTION,
    SLOT_CROSS_SCRIPT,
    SLOT_CROSS_BATCH,
    SLOT_UNDECLARED_KEY,
    SLOT_SORT_PATTERN,
    /* The application must change for these: */
    SLOT_CROSS_CHANNEL,
    SLOT_NO_CLUSTER,
    SLOT_SWAPDB,
    SLOT_ALL_KEYS,
    SLOT_SHARED_CHANGE,
    SLOT_SEARCH_TRANSACTION,
    SLOT_SEARCH_OPTION,
    SLOT_NATIVE_RANGE,
    SLOT_PROBLEMS,
};

static inline bool slot_problem_needs_pins(enum slot_problem problem)
{
    return problem <= SLOT_SORT_PATTERN;
}

struct slot_problem_row {
    const char *name;
    const char *advice; /* what happens with shards, and the remedy */
    bool is_warning;    /* It is correct if the client sends it to every shard. */
};

extern const struct slot_problem_row slot_problem_rows[SLOT_PROBLEMS];

/* Returns SLOT_PROBLEMS for an unknown name. */
enum slot_problem slot_problem_find(struct slice name);

/* A set of problems has a bit for each. */
static inline uint16_t slot_problem_bit(enum slot_problem problem)
{
    return (uint16_t)(1U << problem);
}

/* Returns the set of problems that a request has by its command and options, whatever the slots of
 * its keys are. */
uint16_t slot_problems_of_command(const struct command_row *row, const struct resp_request *request,
                                  uint8_t database, const struct pins *pins);

/* What a script has done that matters with shards. */
struct script_findings {
    uint16_t problems;
    const struct key_group *keys;
    bool is_function;
    struct slice name; /* of the function, or the SHA-1 of the script */
    const char *user;
};

#endif
