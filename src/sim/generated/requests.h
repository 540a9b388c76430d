/*
 * Generates random requests from the rows of commands, so that a new command is tested without
 * further work. The structure of a request follows from the row's syntax (redis/state/syntax.h),
 * and each value from its name or type (arguments.c).
 *
 * Most requests are valid and use the same few keys and elements. Sizes and numbers are often close
 * to a limit, so the generator is meant for builds with tiny limits (base/limits.h).
 */
#ifndef SIM_GENERATED_REQUESTS_H
#define SIM_GENERATED_REQUESTS_H

#include "base/prng.h"
#include "store/encoding/command_row.h"

struct generator {
    struct prng *random;
    const char *focus;  /* the group of commands that is preferred; NULL: none */
    size_t key_number;  /* if not 0, all keys use the number key_number - 1; 0: random numbers */
    uint64_t now_ms;    /* approximate cluster time, for absolute expiries */
    uint64_t stream_id; /* counts the explicit IDs of XADD; other commands name the newest ones */
    struct buf dump;    /* a reply to DUMP, which the caller may store here for RESTORE */
    int64_t cursor;     /* the same for the cursor of an FT.AGGREGATE */
    /* Requests are small, follow their syntax, and start no timer that ends within a test. So they
     * reach no limit, and their results do not depend on when they run. */
    bool is_tame;

    /* The state of the request that is being generated: */
    const struct command_row *row;
    size_t repeats;    /* how often repeated arguments occur, and the value of `numkeys` */
    bool has_long_ids; /* The key is a stream whose IDs have the maximum length. */
    bool uses_ranks;   /* `start` and `stop` are ranks rather than scores or members. */
    enum { PATH_TO_ROOT, PATH_TO_ONE, PATH_TO_MANY } path; /* the last path in a JSON document */
};

/* Returns a random number below `count`. */
static inline size_t generate_below(struct generator *generator, size_t count)
{
    return (size_t)prng_between(generator->random, 0, count - 1);
}

static inline bool generate_one_in(struct generator *generator, size_t count)
{
    return generate_below(generator, count) == 0;
}

/* Chooses a row from command_rows_at, preferring commands in the `focus` group. */
const struct command_row *generate_row(struct generator *generator);

/* Chooses a new `focus` group. */
void generate_focus(struct generator *generator);

/* Appends a request as sized strings, the command's name first. `syntax` is usually row->syntax. A
 * few requests are invalid. */
void generate_request(struct generator *generator, const struct command_row *row,
                      const char *syntax, struct buf *out);

/* ---- arguments.c: each function appends the bytes of one argument, without its size ---- */

/* An argument of generator->row with this name and type in its syntax. */
void generate_argument(struct generator *generator, struct slice name, struct slice type,
                       struct buf *out);

/* One of the words, which are separated by spaces. */
void generate_one_of(struct generator *generator, const char *words, struct buf *out);

/* A key that usually has the data type of the command group `group`; NULL: any group. */
void generate_key(struct generator *generator, const char *group, struct buf *out);

/* A value or element: usually short, and sometimes about as large as one of the limits. */
void generate_value(struct generator *generator, struct buf *out);

/* Returns an integer: usually small, and sometimes close to one of the limits. */
int64_t generate_integer(struct generator *generator);

/* ---- documents.c: the same for JSON commands ---- */

/* A path in either syntax. */
void generate_path(struct generator *generator, struct buf *out);

/* JSON text that suits the command and its last path. */
void generate_json(struct generator *generator, struct buf *out);

/* An object in which most paths have a match. */
void generate_document(struct generator *generator, struct buf *out);

#endif
