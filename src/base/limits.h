/*
 * Limits of formats and protocols. They are in one file so that checks at compile time can relate
 * them to each other. Sizes that an operator can change are options
 * (src/cli/options/options_table.c).
 */
#ifndef BASE_LIMITS_H
#define BASE_LIMITS_H

#include "base/assert.h"

enum {
    KEY_SIZE_MAX = 4096,          /* bytes; at least 1 */
    VALUE_SIZE_MAX = 1024 * 1024, /* bytes of an element, or of a string in one piece; may be 0 */
    STRING_SIZE_MAX = 512 * 1024 * 1024, /* bytes of a string in blocks: values/string_value.h */
    COMMAND_SIZE_MAX =
        1280 * 1024, /* bytes of one encoded command, which is the payload of a log entry */
    FRAME_SIZE_MAX = 4 * 1024 * 1024,            /* bytes of one frame's payload on either port */
    REPLY_SIZE_MAX = FRAME_SIZE_MAX - 64 * 1024, /* bytes of one reply's data */
    LOCAL_REPLY_SIZE_MAX =
        64 * 1024 * 1024, /* bytes of one reply's data, if it does not have to fit in a frame */
    APPEND_SIZE_MAX = 2 * 1024 * 1024,   /* bytes of entries in one AppendEntries */
    ETCD_REQUEST_SIZE_MAX = 1536 * 1024, /* bytes of a request to etcd's keyspace */
    LIST_LIMIT_MAX = 10000,              /* keys in one page of a listing */
    DELETE_LIMIT_MAX = 10000,            /* keys that one delete-range command removes */
    DATABASES = 16,                      /* databases that Redis's clients can select */
    BATCH_COUNT_MAX = 16384,             /* commands in one command batch */
    LARGE_BATCH_COUNT_MAX = 1024 * 1024, /* the same if it is logged in parts */
    SERIES_SIZE_MAX = 16 * 1024 * 1024,  /* bytes of the command batches that are applied as one */
    SERIES_COUNT_MAX = 64,               /* their number */
    PATTERN_SIZE_MAX = 4096,             /* bytes of a pattern for keys */
    SESSION_WINDOW_MAX = 4096,   /* writes of one session, from its oldest unanswered one to its
                                    newest; servers keep the replies to this number of writes */
    ANSWER_SIZE_MAX = 64 * 1024, /* bytes of a script's answer in the log: storage/entry.h */
    LOGGED_MESSAGES_SIZE_MAX = 512 * 1024, /* bytes of a script's messages in the log */
    MEMBERS_MAX = 9,                       /* servers in one cluster */
    ADDRESS_SIZE_MAX = 264,                /* "host:port" with its NUL: 255 + 1 + 5, rounded up */
};

STATIC_CHECK(COMMAND_SIZE_MAX > VALUE_SIZE_MAX + 2 * KEY_SIZE_MAX + 256, "a put fits an entry");
STATIC_CHECK(REPLY_SIZE_MAX > VALUE_SIZE_MAX, "every value fits a reply");
STATIC_CHECK(REPLY_SIZE_MAX > BATCH_COUNT_MAX * 64, "every batch has room for its empty replies");
STATIC_CHECK(LOCAL_REPLY_SIZE_MAX >= LARGE_BATCH_COUNT_MAX * 64, "and so has a large one");
STATIC_CHECK(APPEND_SIZE_MAX > COMMAND_SIZE_MAX + ANSWER_SIZE_MAX + LOGGED_MESSAGES_SIZE_MAX + 64,
             "an entry fits an append");
STATIC_CHECK(FRAME_SIZE_MAX >= APPEND_SIZE_MAX + 4096, "an append fits a frame");

#endif
