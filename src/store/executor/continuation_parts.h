/* What reply_recorder.c writes and continuation.c reads: a queue of parts, each with the replies to
 * one or more commands. */
#ifndef STORE_EXECUTOR_CONTINUATION_PARTS_H
#define STORE_EXECUTOR_CONTINUATION_PARTS_H

#include "store/executor/continuation.h"
#include "store/executor/drain.h"
#include "store/large_values/loans.h"

/* What the bytes of a part are. Replies and commands are encoded as in a batch. */
enum part_kind {
    PART_COPIES,   /* replies */
    PART_COMMANDS, /* reads, or one write that stops at result_fits */
    PART_PREVIOUS, /* a GET, then the reply to the write that has returned this string */
    PART_OUTLINE,  /* database u8 │ the outline's references (size u64, bytes) │ its text */
};

struct part {
    struct list link;
    enum part_kind kind;
    bool holds_database;
    bool keeps_expired;    /* as in struct map */
    outline_function *put; /* of PART_OUTLINE */
    struct buf bytes;
    struct buf held; /* store/values/held_values.h */
};

struct continuation {
    struct list parts;
    size_t size;           /* of their buffers */
    size_t database_count; /* parts that hold a database */
    struct loans loans;
    struct store *store; /* has the values of the first part */
    struct store *whole; /* only for mutation tests */
    bool is_logged;
    uint64_t work_max; /* of each command, until it produces its first chunk */

    /* Of the first part: */
    bool has_begun;
    struct reader left;

    /* Of the running command: */
    struct command command;
    const struct value_sink *sink;
    struct drain drain;
    struct drain measured;
};

/* Returns a continuation without parts, whose commands have the same results as in `store`. */
struct continuation *continuation_new(const struct store *store, bool is_logged);

/* Appends a part, which is complete and has no spare capacity. */
void continuation_add(struct continuation *continuation, const struct part *part);

#endif
