/* Commands as Redis's clients write them: a name and words. */
#ifndef TEST_KV_WORDS_H
#define TEST_KV_WORDS_H

#include "base/limits.h"
#include "kv_driver.h"
#include "store/commands/call.h"

#include <stdio.h>

/* A command that is being written. */
struct words {
    const struct command_row *row;
    struct buf arguments;
    uint64_t random; /* the number for random choices */
};

static inline struct words words_begin(const char *name)
{
    struct words words = {.row = command_row_named(text(name)), .random = 12345};
    assert_non_null(words.row);
    return words;
}

static inline void add_text(struct words *words, const char *word)
{
    buf_put_sized(&words->arguments, text(word));
}

static inline void add_integer(struct words *words, int64_t number)
{
    char digits[24];
    (void)snprintf(digits, sizeof digits, "%lld", (long long)number);
    add_text(words, digits);
}

/* Adds a number so that the state machine reads the same one. */
static inline void add_double(struct words *words, double number)
{
    char digits[40];
    (void)snprintf(digits, sizeof digits, "%.17g", number);
    add_text(words, digits);
}

/* Executes the command and frees its words. */
static inline struct reply execute_words(struct driver *driver, struct words *words)
{
    const bool writes = (words->row->flags & ROW_WRITES) != 0;
    const struct command command = {
        .operation = writes ? OPERATION_CALL : OPERATION_READ_CALL,
        .number = words->row->number,
        .last = (int64_t)words->random,
        .arguments = buf_slice(&words->arguments),
    };
    struct reply reply;
    if (writes) {
        reply = apply(driver, command);
    } else {
        kv_query(driver->kv, &command, LOCAL_REPLY_SIZE_MAX, &reply);
    }
    buf_done(&words->arguments);
    return reply;
}

static inline struct words words_of_line(const char *line)
{
    char *copy = memory_copy_string(line);
    char *rest = NULL;
    struct words words = words_begin(strtok_r(copy, " ", &rest));
    for (const char *word; (word = strtok_r(NULL, " ", &rest)) != NULL;) {
        add_text(&words, word);
    }
    free(copy);
    return words;
}

/* Executes a command that is written in one line. */
static inline struct reply execute_line(struct driver *driver, const char *line)
{
    struct words words = words_of_line(line);
    return execute_words(driver, &words);
}

#endif
