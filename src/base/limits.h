/*
 * Limits of formats and protocols. They are in one file so that checks at compile time can relate
 * them to each other. Sizes that an operator can change are options
 * (src/config/server_options.h).
 *
 * Tests also compile the code with tiny limits (-DKVAPP_TINY=1), which ordinary commands reach all
 * the time. Write every limit that can change a command's outcome as LIMIT(real, tiny), here or in
 * the module that owns it. A tiny build has its own formats, so it only runs in tests.
 */
#ifndef BASE_LIMITS_H
#define BASE_LIMITS_H

#include "base/assert.h"

#ifndef KVAPP_TINY
#define KVAPP_TINY 0
#endif

/* A limit, and its value in a tiny build. */
#define LIMIT(real, tiny) (KVAPP_TINY ? (tiny) : (real))

enum {
    /* bytes of a key; may be 0 */
    KEY_SIZE_MAX = LIMIT(64 * 1024, 640),
    /* the same below feature level 9, where a key also has at least one byte */
    SHORT_KEY_SIZE_MAX = LIMIT(4096, 512),
    /* bytes of a member, a field name, or a stream entry without its large values */
    MEMBER_SIZE_MAX = LIMIT(32 * 1024 * 1024, 12 * 1024),
    /* bytes of an element, or of a string that is not split into blocks; may be 0 */
    VALUE_SIZE_MAX = LIMIT(1024 * 1024, 5 * 1024),
    /* bytes of a string in blocks: store/values/string_value.h */
    STRING_SIZE_MAX = LIMIT(512 * 1024 * 1024, 64 * 1024),
    /* bytes of one encoded command, which is the payload of a log entry */
    COMMAND_SIZE_MAX = LIMIT(1280 * 1024, 8 * 1024),
    KEY_HASH_SIZE = 32,       /* the SHA-256 of a certificate's public key */
    REVOKED_KEYS_MAX = 10000, /* over a cluster's lifetime */
    /* bytes of one frame's payload on either port */
    FRAME_SIZE_MAX = 4 * 1024 * 1024,
    /* bytes of one reply's data */
    REPLY_SIZE_MAX = LIMIT(FRAME_SIZE_MAX - 64 * 1024, 8 * 1024),
    /* bytes of one reply's data, if it does not have to fit in a frame */
    LOCAL_REPLY_SIZE_MAX = LIMIT(64 * 1024 * 1024, 32 * 1024),
    /* bytes of entries in one AppendEntries */
    APPEND_SIZE_MAX = 2 * 1024 * 1024,
    /* bytes of an etcd key to put; a zero byte counts twice */
    ETCD_KEY_SIZE_MAX = LIMIT(4000, 500),
    /* bytes of a request to etcd's keyspace */
    ETCD_REQUEST_SIZE_MAX = LIMIT(1536 * 1024, 9 * 1024),
    /* Options can raise etcd's limits up to these. */
    ETCD_LARGE_OPERATIONS_MAX = LIMIT(128 * 1024, 64),
    ETCD_LARGE_REQUEST_SIZE_MAX = LIMIT(32 * 1024 * 1024, 16 * 1024),
    /* keys in one page of a listing */
    LIST_LIMIT_MAX = LIMIT(10000, 16),
    /* keys that one delete-range command removes */
    DELETE_LIMIT_MAX = LIMIT(10000, 16),
    /* databases that Redis's clients can select */
    DATABASES = 16,
    /* commands in one batch, and in a batch that is logged in parts */
    BATCH_COUNT_MAX = LIMIT(16384, 32),
    LARGE_BATCH_COUNT_MAX = LIMIT(1024 * 1024, 256),
    /* MSETNX adds a guard for each key. From LEVEL_WORK on, guards may double a large batch. */
    GUARDED_BATCH_COUNT_MAX = 2 * LARGE_BATCH_COUNT_MAX,
    /* bytes and number of the batches that are applied as one step */
    SERIES_SIZE_MAX = LIMIT(16 * 1024 * 1024, 32 * 1024),
    SERIES_COUNT_MAX = LIMIT(64, 8),
    /* bytes of a pattern for keys or members: the longest key, escaped, between two stars */
    KEY_PATTERN_SIZE_MAX = 2 * KEY_SIZE_MAX + 2,
    /* bytes of any other pattern, and of every pattern below feature level 9 */
    PATTERN_SIZE_MAX = LIMIT(4096, 512),
    /* writes of one session, from the oldest pending one to the newest; servers keep this many
     * replies */
    SESSION_WINDOW_MAX = LIMIT(4096, 64),
    /* bytes of a script's reply in the log: log/entry.h */
    ANSWER_SIZE_MAX = LIMIT(64 * 1024, 512),
    /* bytes of a script's messages in the log */
    LOGGED_MESSAGES_SIZE_MAX = LIMIT(512 * 1024, 2048),
    /* bytes that name the user and the scripts of an entry: store/encoding/origin.h */
    ORIGIN_SIZE_MAX = LIMIT(32 * 1024, 1024),
    /* servers in one cluster */
    MEMBERS_MAX = 9,
    /* shards of one cluster, each with its own members */
    SHARDS_MAX = 16,
    /* "host:port" with its NUL: 255 + 1 + 5, rounded up */
    ADDRESS_SIZE_MAX = 264,
};

STATIC_CHECK(COMMAND_SIZE_MAX > VALUE_SIZE_MAX + 2 * KEY_SIZE_MAX + 256, "a put fits an entry");
STATIC_CHECK(REPLY_SIZE_MAX > VALUE_SIZE_MAX, "every value fits a reply");
STATIC_CHECK(REPLY_SIZE_MAX > BATCH_COUNT_MAX * 64, "every batch has room for its empty replies");
STATIC_CHECK(LOCAL_REPLY_SIZE_MAX >= LARGE_BATCH_COUNT_MAX * 64, "and so has a large one");
STATIC_CHECK(APPEND_SIZE_MAX > COMMAND_SIZE_MAX + ANSWER_SIZE_MAX + LOGGED_MESSAGES_SIZE_MAX +
                                   ORIGIN_SIZE_MAX + 64,
             "an entry fits an append");
STATIC_CHECK(FRAME_SIZE_MAX >= APPEND_SIZE_MAX + 4096, "an append fits a frame");

#endif
