/* Calls that a test writes as a line of words. */
#ifndef TEST_KV_LINES_H
#define TEST_KV_LINES_H

#include "kv_driver.h"
#include "store/encoding/reply_value.h"

/* A command with the arguments of a line, separated by blanks. */
static inline struct command command_of(int64_t number, const char *line, struct buf *arguments)
{
    buf_clear(arguments);
    for (const char *at = line; *at != '\0'; at += *at == ' ') {
        const size_t size = strcspn(at, " ");
        buf_put_sized(arguments, slice_of(at, size));
        at += size;
    }
    return (struct command){
        .operation = OPERATION_CALL, .number = number, .arguments = buf_slice(arguments)};
}

static inline struct reply_value run(struct driver *driver, int64_t number, const char *line)
{
    struct buf arguments = {0};
    const struct reply reply = apply(driver, command_of(number, line, &arguments));
    buf_done(&arguments);
    assert_int_equal(reply.status, 0);
    struct reply_value value;
    struct reader reader = reader_of(reply.data);
    assert_true(reply_value_next(&reader, &value));
    return value;
}

#endif
