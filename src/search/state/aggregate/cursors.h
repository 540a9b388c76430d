/* The open cursors of a server: the rows that FT.AGGREGATE has computed but not yet returned,
 * or their stubs (row_stubs.c). */
#ifndef SEARCH_STATE_AGGREGATE_CURSORS_H
#define SEARCH_STATE_AGGREGATE_CURSORS_H

#include "base/bytes.h"
#include "base/limits.h"
#include "search/state/error.h"
#include "store/values/map.h"

/* ---- the queue of rows ---- */

/* A queue of byte strings of less than 4 GiB each, which frees its memory as it is read. */

struct row_block;

struct row_position {
    struct row_block *block; /* NULL at the end */
    size_t offset;
};

/* A zeroed struct is an empty queue. */
struct row_queue {
    struct row_position first;
    struct row_block *last;
    uint64_t memory;
};

/* Returns how much memory row_queue_push would allocate. */
size_t row_queue_growth(const struct row_queue *queue, size_t row_size);
void row_queue_push(struct row_queue *queue, struct slice row);

/* Returns the row at a position before the end, and advances the position. */
struct slice row_queue_next(struct row_position *position);

/* Removes the rows before the position. */
void row_queue_consume(struct row_queue *queue, struct row_position position);

void row_queue_done(struct row_queue *queue);

/* ---- cursors ---- */

struct cursors;

/* `seed` keeps the ids apart from those of other servers and earlier processes. */
struct cursors *cursors_new(uint64_t seed);
void cursors_free(struct cursors *cursors);

/* Sets the time and the memory limit of all cursors, and closes the idle ones. Do not call it while
 * FT.CURSOR is paused. */
void cursors_step(struct cursors *cursors, uint64_t now_ms, uint64_t memory_max);

/* Closes the cursors that keep a frozen database, and so every value that was replaced since. The
 * same rule applies as above. */
void cursors_close_frozen(struct cursors *cursors);

/* Frees a part of those databases. Returns true if nothing is left. */
bool cursors_free_step(struct cursors *cursors, size_t nodes);

/* Returns how much memory a new cursor should use for copies of rows. */
uint64_t cursors_copy_room(const struct cursors *cursors);

uint64_t cursors_memory(const struct cursors *cursors);

/* Counts the cursors of one index, or of all if the name is empty. */
size_t cursors_count(const struct cursors *cursors, struct slice index_name);

enum { CURSORS_MAX = 1024, CURSOR_IDLE_MS_MAX = 300 * 1000, CURSOR_COUNT_DEFAULT = 1000 };

/* How much longer a cursor may be idle while it waits for another server. */
enum { CURSOR_SLACK_MS = 60 * 1000 };

struct frozen_keys {
    struct database database;
    uint64_t time_ms; /* with which expiries are compared */
};

/* A cursor that a member of a shard holds for the stubs of this server's cursor. */
struct held_cursor {
    uint64_t shard;
    uint64_t member; /* 0: this server */
    uint64_t id;     /* 0: there is none */
};

/* Where the stubs of a cursor across shards have their values. */
struct remote_values {
    struct held_cursor held[SHARDS_MAX];
    struct buf fetched[SHARDS_MAX]; /* the shards' parts for the next rows */
    bool is_fetched;
    bool is_in_use;       /* A reply is being prepared, which takes several commands. */
    uint64_t asked_count; /* of those rows */
    bool is_unread;       /* The next reply is that of FT.AGGREGATE, */
    uint64_t total;       /* with this total. */
};

struct cursor {
    uint64_t id;
    struct buf index_name;
    uint64_t coverage; /* a hash of the index's prefixes, on which permissions depend */
    uint64_t count;    /* rows in each reply */
    uint64_t idle_ms_max;
    uint64_t used_ms;  /* 0 until the next step, since a long command is not idle time */
    bool is_of_script; /* that is still running */
    bool is_held;      /* for a coordinator. It has no rows, and clients cannot use it. */
    struct remote_values *remote; /* NULL: `frozen` has the values of its stubs */
    struct row_queue rows;
    struct buf layout;         /* of its stubs; empty: it has none, */
    struct frozen_keys frozen; /* and no database either */
};

/* Takes the rows, and sets the id and the name. Returns NULL with an error if they do not fit. */
struct cursor *cursors_open(struct cursors *cursors, struct slice index_name,
                            struct row_queue *rows, struct search_error *error);

/* Takes the layout of the cursor's stubs, and freezes the database to which they refer. */
void cursor_freeze(struct cursor *cursor, struct buf *layout, const struct map *map);

/* Marks a cursor that a script or transaction has opened. */
void cursors_note_script(struct cursors *cursors, struct cursor *cursor);

/* Call it after each script. If that will run again, nobody learns the ids of its cursors. */
void cursors_end_script(struct cursors *cursors, bool runs_again);

/* Restarts the cursor's idle time. Returns NULL if the index has no such cursor. */
struct cursor *cursors_use(struct cursors *cursors, struct slice index_name, uint64_t id);

void cursors_close(struct cursors *cursors, struct cursor *cursor);

/* ---- cursors across shards. These functions may be called while FT.CURSOR is paused. ---- */

/* Returns NULL unless there is such a cursor, and shards hold its values. */
struct remote_values *cursors_find_remote(const struct cursors *cursors, uint64_t id);

/* Lets the next step close the cursor, if it exists. */
void cursors_abandon(struct cursors *cursors, uint64_t id);

/* Returns the next held cursor that is no longer needed since its coordinator's was closed. */
bool cursors_take_released(struct cursors *cursors, struct held_cursor *ret_held);

/* Call it only when no FT.CURSOR is reading them. */
void remote_values_forget_fetched(struct remote_values *remote);

#endif
