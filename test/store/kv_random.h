/* Random commands of all types on a few keys, so that many keys share a leaf of the tree. */
#ifndef TEST_KV_RANDOM_H
#define TEST_KV_RANDOM_H

#include "base/prng.h"
#include "kv_words.h"
#include "store/commands/call.h"

enum {
    KEYS = 12,
    STRINGS = 60,
    WORDS_MAX = 600,
};

static inline const struct command_row *row_of(const char *name)
{
    const struct command_row *row = command_row_named(slice_of_string(name));
    assert_non_null(row);
    return row;
}

/* ---- random commands ---- */

/* Writes "key-3" and the like. Few keys, so that they often have another type already. */
static inline void write_key(struct prng *prng, char key[16])
{
    (void)snprintf(key, 16, "key-%d", (int)prng_between(prng, 0, KEYS - 1));
}

static inline void add_key(struct prng *prng, struct buf *arguments)
{
    char key[16];
    write_key(prng, key);
    buf_put_sized(arguments, text(key));
}

/* Writes a key that mostly is a string. Many of these share a leaf of the tree. */
static inline void write_string_key(struct prng *prng, char key[16])
{
    (void)snprintf(key, 16, "l%d", (int)prng_between(prng, 0, STRINGS - 1));
}

static inline void add_string_key(struct prng *prng, struct buf *arguments)
{
    char key[16];
    write_string_key(prng, key);
    buf_put_sized(arguments, text(key));
}

/* Adds the position of a bit, seldom behind the end of most values. */
static inline void add_position(struct prng *prng, struct buf *arguments)
{
    char number[16];
    (void)snprintf(number, sizeof number, "%d",
                   (int)prng_between(prng, 0, prng_chance(prng, 1, 20) ? 3000 : 40));
    buf_put_sized(arguments, text(number));
}

/* Adds a key that mostly is a stream, since many commands need one with groups. */
static inline void add_stream_key(struct prng *prng, struct buf *arguments)
{
    buf_put_sized(arguments, text(prng_chance(prng, 1, 2) ? "stream-1" : "stream-2"));
}

/* Adds a word of a few bytes, or seldom a long one. */
static inline void add_word(struct prng *prng, struct buf *arguments)
{
    char word[2000];
    const int number = (int)prng_between(prng, 0, 3000);
    const int size = prng_chance(prng, 1, 100) ? (int)prng_between(prng, 100, 1900) : 0;
    (void)snprintf(word, sizeof word, "word-%0*d", size, number);
    buf_put_sized(arguments, text(word));
}

static inline void add_number(struct prng *prng, struct buf *arguments)
{
    char number[16];
    (void)snprintf(number, sizeof number, "%d", (int)prng_between(prng, 0, 40) - 20);
    buf_put_sized(arguments, text(number));
}

/* Adds a time to live in milliseconds. */
static inline void add_time(struct prng *prng, struct buf *arguments)
{
    char number[16];
    (void)snprintf(number, sizeof number, "%d", (int)prng_between(prng, 0, 5000));
    buf_put_sized(arguments, text(number));
}

static inline void add_list_end(struct prng *prng, struct buf *arguments)
{
    buf_put_sized(arguments, text(prng_chance(prng, 1, 2) ? "left" : "right"));
}

/* Adds the id of a new entry: the next one of a few milliseconds. */
static inline void add_new_id(struct prng *prng, struct buf *arguments)
{
    char id[16];
    (void)snprintf(id, sizeof id, "%d-*", (int)prng_between(prng, 1, 4));
    buf_put_sized(arguments, text(id));
}

/* Adds an id that an entry may have. */
static inline void add_id(struct prng *prng, struct buf *arguments)
{
    char id[16];
    (void)snprintf(id, sizeof id, "%d-%d", (int)prng_between(prng, 1, 4),
                   (int)prng_between(prng, 0, 60));
    buf_put_sized(arguments, text(id));
}

/* Adds the name of a group or a consumer. */
static inline void add_name(struct prng *prng, struct buf *arguments)
{
    static const char *const names[] = {"", "a", "b"};
    buf_put_sized(arguments, text(names[prng_between(prng, 0, 2)]));
}

typedef void add_function(struct prng *prng, struct buf *arguments);

static add_function *const add_functions[UINT8_MAX] = {
    ['k'] = add_key,        ['w'] = add_word,     ['n'] = add_number, ['e'] = add_list_end,
    ['i'] = add_new_id,     ['d'] = add_id,       ['g'] = add_name,   ['s'] = add_stream_key,
    ['v'] = add_string_key, ['p'] = add_position, ['t'] = add_time,
};

/* Letters for words that are always the same. */
static const char *const words[UINT8_MAX] = {
    ['0'] = "0",      ['1'] = "1",     ['2'] = "2",        ['>'] = ">",       ['b'] = "before",
    ['m'] = "min",    ['F'] = "force", ['G'] = "group",    ['M'] = "maxlen",  ['S'] = "streams",
    ['~'] = "~",      ['I'] = "minid", ['N'] = "mkstream", ['x'] = "x",       ['a'] = "alpha",
    ['T'] = "store",  ['o'] = "on",    ['B'] = "by",       ['E'] = "get",     ['L'] = "l*",
    ['f'] = "fields", ['P'] = "px",    ['H'] = "#",        ['-'] = "[word-1", ['+'] = "[word-2",
};

static inline void add_argument(struct prng *prng, char letter, struct buf *arguments)
{
    if (words[(uint8_t)letter] != NULL) {
        buf_put_sized(arguments, text(words[(uint8_t)letter]));
    } else {
        add_functions[(uint8_t)letter](prng, arguments);
    }
}

/* What a command gets: k a key, w a word, n a number, e the end of a list, i a new id, d an id, g a
 * group or consumer, s a stream, t a time to live, and the words above; what is behind a * is
 * repeated. */
static const struct {
    const char *name;
    const char *arguments;
} calls[] = {
    {"hset", "k*ww"},
    {"hset", "kww"},
    {"hdel", "k*w"},
    {"hincrby", "kwn"},
    {"hsetnx", "kww"},
    {"hincrbyfloat", "kwn"},
    {"hmset", "k*ww"},
    {"hsetex", "kPtf1ww"},
    {"hsetex", "kPtf1ww"},
    {"hpexpire", "ktf1w"},
    {"hpersist", "kf1w"},
    {"hgetex", "kPtf1w"},
    {"hgetdel", "kf1w"},
    {"sadd", "k*w"},
    {"sadd", "k*w"},
    {"srem", "k*w"},
    {"smove", "kkw"},
    {"spop", "k"},
    {"spop", "kn"},
    {"sunionstore", "kkk"},
    {"sinterstore", "kkk"},
    {"sdiffstore", "kkk"},
    {"lpush", "k*w"},
    {"rpush", "k*w"},
    {"rpushx", "k*w"},
    {"lpop", "k"},
    {"rpop", "kn"},
    {"lset", "knw"},
    {"lrem", "knw"},
    {"ltrim", "knn"},
    {"linsert", "kbww"},
    {"lmove", "kkee"},
    {"lmpop", "2kke"},
    {"lpushx", "k*w"},
    {"rpoplpush", "kk"},
    {"rpush", "k*n"},
    {"blmove", "kkee0"},
    {"blmpop", "02kke"},
    {"blpop", "kk0"},
    {"brpop", "kk0"},
    {"brpoplpush", "kk0"},
    {"sort", "kaTk"},
    {"sort", "kBLELEHaTk"},
    {"sort", "kBLELETv"},
    {"zadd", "k*nw"},
    {"zadd", "knw"},
    {"zincrby", "knw"},
    {"zrem", "k*w"},
    {"zpopmax", "kn"},
    {"zpopmin", "kn"},
    {"bzmpop", "02kkm"},
    {"bzpopmax", "kk0"},
    {"bzpopmin", "kk0"},
    {"zremrangebylex", "k-+"},
    {"zmpop", "2kkm"},
    {"zrangestore", "kknn"},
    {"zremrangebyrank", "knn"},
    {"zremrangebyscore", "knn"},
    {"zunionstore", "k2kk"},
    {"zinterstore", "k2kk"},
    {"zdiffstore", "k2kk"},
    {"setbit", "vp0"},
    {"setbit", "vp1"},
    {"setbit", "vp1"},
    {"setbit", "vp0"},
    {"kv.swap", "vw"},
    {"swapdb", "01"},
    {"acl|setuser", "xgo"},
    {"acl|deluser", "xg"},
    {"xadd", "siww"},
    {"xadd", "kiww"},
    {"xadd", "siww"},
    {"xadd", "sixw"},
    {"xadd", "sixw"},
    {"xadd", "sM~2ixw"},
    {"xadd", "si*ww"},
    {"xdel", "s*d"},
    {"xtrim", "sMn"},
    {"xtrim", "sId"},
    {"xsetid", "sd"},
    {"xgroup|create", "xsg0N"},
    {"xgroup|create", "xsg0N"},
    {"xgroup|createconsumer", "xsgg"},
    {"xgroup|delconsumer", "xsgg"},
    {"xgroup|destroy", "xsg"},
    {"xgroup|setid", "xsgd"},
    {"xreadgroup", "GggSs>"},
    {"xreadgroup", "GggSss>>"},
    {"xreadgroup", "GggSsd"},
    {"xack", "sg*d"},
    {"xclaim", "sgg0*d"},
    {"xclaim", "sgg0ddF"},
    {"xautoclaim", "sgg00"},
};

/* Returns a call with random arguments. */
static inline struct command random_call(struct prng *prng, struct buf *arguments)
{
    const size_t chosen = prng_between(prng, 0, sizeof calls / sizeof calls[0] - 1);
    const char *form = calls[chosen].arguments;
    const char *repeated = strchr(form, '*');
    const uint64_t times = prng_chance(prng, 1, 20) ? prng_between(prng, 1, WORDS_MAX) : 2;
    for (const char *at = form; *at != '\0' && *at != '*'; at++) {
        add_argument(prng, *at, arguments);
    }
    for (uint64_t i = 0; repeated != NULL && i < times; i++) {
        for (const char *at = repeated + 1; *at != '\0'; at++) {
            add_argument(prng, *at, arguments);
        }
    }
    return (struct command){.operation = OPERATION_CALL,
                            .number = row_of(calls[chosen].name)->number,
                            .last = (int64_t)prng_next(prng),
                            .arguments = buf_slice(arguments)};
}

/* Returns a command that works on keys of any type. */
static inline struct command random_operation(struct prng *prng, char key[16], char target[16])
{
    static const enum operation operations[] = {
        OPERATION_DELETE, OPERATION_COPY, OPERATION_RENAME, OPERATION_EXPIRE,
        OPERATION_EXPIRE, OPERATION_PUT,  OPERATION_PUT,    OPERATION_APPEND};
    static const uint8_t zeros[2000];
    if (prng_chance(prng, 1, 200)) {
        return (struct command){.operation = OPERATION_CLEAR};
    }
    (prng_chance(prng, 1, 2) ? write_string_key : write_key)(prng, key);
    (prng_chance(prng, 1, 2) ? write_string_key : write_key)(prng, target);
    if (prng_chance(prng, 1, 10)) {
        (void)snprintf(prng_chance(prng, 3, 4) ? key : target, 16, "stream-%d",
                       (int)prng_between(prng, 1, 2));
    }
    struct command command = {.operation = operations[prng_between(prng, 0, 7)], .key = text(key)};
    if (command.operation == OPERATION_COPY || command.operation == OPERATION_RENAME) {
        command.target = text(target);
        command.number = (int64_t)prng_between(prng, 0, 3);
        command.options = command.operation == OPERATION_COPY ? OPTION_REPLACE : 0;
    } else if (command.operation == OPERATION_EXPIRE && prng_chance(prng, 2, 3)) {
        command.expiry = (struct expiry){EXPIRY_AFTER, (int64_t)prng_between(prng, 1, 30000)};
    } else if (command.operation == OPERATION_PUT || command.operation == OPERATION_APPEND) {
        const size_t size_max = prng_chance(prng, 1, 10) ? sizeof zeros : 30;
        command.value = slice_of(zeros, prng_between(prng, 0, size_max));
    }
    return command;
}

/* A command with its bytes. */
struct random_command {
    struct command command;
    char key[16];
    char target[16];
    struct buf arguments;
};

/* Sets a new command. Later ones use the memory of its arguments again. */
static inline void choose_command(struct prng *prng, struct random_command *ret_chosen)
{
    buf_clear(&ret_chosen->arguments);
    ret_chosen->command = prng_chance(prng, 1, 6)
                              ? random_operation(prng, ret_chosen->key, ret_chosen->target)
                              : random_call(prng, &ret_chosen->arguments);
    ret_chosen->command.database = (uint8_t)(prng_chance(prng, 1, 10) ? 1 : 0);
}

#endif
