/*
 * The replication connection to a Redis. Everything that arrives goes to a temporary file
 * immediately, so the source's output buffer stays small however slow the cluster is:
 *
 *     PSYNC ─► +FULLRESYNC id offset ─► the RDB file ─► the stream
 *          └─► +CONTINUE [id] ──────────────────────► the stream
 *
 * The file's unread bytes survive a reconnection, unless the source demands a full sync.
 */
#ifndef TOOLS_MIGRATE_FROM_REDIS_FEED_H
#define TOOLS_MIGRATE_FROM_REDIS_FEED_H

#include "tools/common/spool.h"
#include "tools/migrate/from_redis/position.h"

/* ---- bloom_defaults.c ---- */

enum bloom_setting { BF_ERROR_RATE, BF_INITIAL_SIZE, BF_EXPANSION_FACTOR, BF_SETTINGS };

/* A value is empty if it is unknown, or equal to kvapp's. */
struct bloom_defaults {
    char values[BF_SETTINGS][64];
    bool are_known; /* False if the source has no such module, or may be hiding a value. */
};

/* Redis 8 and Valkey have settings, and RedisBloom 2 has module arguments. Returns false with
 * channel->error. */
bool bloom_defaults_read(struct channel *channel, struct bloom_defaults *ret_defaults);

/* Warns of each setting that the cluster lacks after the cut-over. */
void bloom_defaults_warn(const struct bloom_defaults *defaults);

/* These append the request that replaces BF.ADD or BF.MADD, BF.INSERT, and BF.RESERVE. They take a
 * command whose name was removed, but still counts in `number`. */
void bloom_defaults_put_add(const struct bloom_defaults *defaults, struct response arguments,
                            struct buf *out);
void bloom_defaults_put_insert(const struct bloom_defaults *defaults, struct response arguments,
                               struct buf *out);
void bloom_defaults_put_reserve(const struct bloom_defaults *defaults, struct response arguments,
                                struct buf *out);

/* ---- feed.c ---- */

enum { FEED_MARK_SIZE = 40 };

struct feed {
    struct channel channel;
    const char *psync;         /* the command's name */
    bool declines_copy;        /* feed_connect returns FEED_DECLINED instead of FEED_COPIES. */
    const char *stands_in_for; /* NULL, or the address to announce: stand_in.h */
    bool (*checks_source)(struct feed *feed); /* on each new connection; may be NULL */
    struct position received;                 /* Its database is not used. */
    struct position start;                    /* of the stream after the RDB file */
    struct bloom_defaults bloom;              /* as of the last connection */
    uint64_t acknowledged;
    uint64_t asked_us; /* when PSYNC was sent; 0: no reply is due */
    struct io_timer timer;

    struct spool spool;
    int spool_error; /* an errno */
    uint64_t written;
    uint64_t read;
    uint64_t freed; /* The disk space before this offset has been released. */

    bool awaits_rdb;   /* Its last byte has not arrived. */
    uint64_t rdb_size; /* UINT64_MAX: unknown until `mark` arrives */
    uint8_t mark[FEED_MARK_SIZE];
    uint8_t tail[FEED_MARK_SIZE]; /* the last bytes that have arrived */
};

/* The caller has prepared the channel and opened the spool, which a stand-in does not have. */
void feed_init(struct feed *feed);
void feed_done(struct feed *feed);

enum feed_start {
    FEED_CONTINUES,
    FEED_COPIES,
    FEED_COPY_LOST, /* The connection was lost after a full sync had been requested or announced. */
    FEED_DECLINED,
    FEED_UNAVAILABLE,
    FEED_REFUSED,
};

/* Connects, and asks for the stream after `received`.
 * The last four results come with `channel.error`. */
enum feed_start feed_connect(struct feed *feed, const char *address);

/* Both append up to 1 MiB of received data, without blocking, and return false if there is none. */
bool feed_read_rdb(struct feed *feed, struct buf *out);
bool feed_read_stream(struct feed *feed, struct buf *out);

/* Skips the rest of a complete RDB file, so that the stream can be read. */
void feed_end_rdb(struct feed *feed);

/* Tells the source that everything up to `offset` is committed. WAIT and FAILOVER rely on it. */
void feed_acknowledge(struct feed *feed, uint64_t offset);

#endif
