/* `kvapp migrate`: the entry point, and what all its modes and sources share. */
#ifndef TOOLS_MIGRATE_MIGRATE_H
#define TOOLS_MIGRATE_MIGRATE_H

#include "base/trace.h"
#include "tools/migrate/target.h"
#include "tools/migrate/url.h"

enum migrate_mode {
    MIGRATE_FOLLOW,
    MIGRATE_CHECK,
    MIGRATE_VERIFY,
    MIGRATE_CUT_OVER,
    MIGRATE_ROLL_BACK,
};

struct migration {
    const struct options *options;
    enum migrate_mode mode;
    bool replaces;         /* --replace */
    uint64_t level;        /* the cluster's feature level; 0: unknown */
    struct source_url url; /* with the login, wherever it came from */
    struct cli_connection connection;
    struct io *io;
    struct io_tls *source_tls;   /* NULL: plain TCP */
    struct target target;        /* with shards: shard 0 */
    struct target *other_shards; /* from shard 1 */
    struct layout layout;        /* of the cluster. Its count is that of the targets. */
};

/* Returns the exit status. SIGINT, SIGTERM and SIGHUP are held: see config/program/interrupt.h. */
int migrate_main(const struct options *options);

/* Creates the io, the target and the TLS context, which belong to one thread. Another thread opens
 * its own copy of the struct, which then has only shard 0. Call migration_close even after a
 * failure. */
bool migration_open(struct migration *migration);
void migration_close(struct migration *migration);

/* These add the targets of the other shards, and print why they fail. The first asks every shard,
 * and sets the layout. The second takes both from another thread's migration. The third neither
 * connects nor finds the slots. */
bool migration_find_shards(struct migration *migration);
bool migration_copy_shards(struct migration *migration, const struct migration *original);
bool migration_list_shards(struct migration *migration);

/* Asks every shard, and fails with a message if one has been split since migration_find_shards. */
bool migration_check_unsplit(struct migration *migration);

static inline unsigned migration_all_shards(const struct migration *migration)
{
    return SHARD_BIT(migration->layout.count) - 1;
}

static inline struct target *migration_target(struct migration *migration, size_t shard)
{
    return shard == 0 ? &migration->target : &migration->other_shards[shard - 1];
}

/* Sets migration->level. Prints why it fails, as it does for a cluster whose upgrade to version 0.8
 * is not finished. */
bool migration_check_level(struct migration *migration);

/* As target_start, with the migration's URL as the link's source. */
bool migration_start_link(const struct migration *migration, struct target *target,
                          struct source_link *link, bool resets);

/* Sends the lines of this thread to `trace` instead of printing them. NULL restores the default. */
void migrate_redirect(const struct trace *trace);

/* Prints a line of progress or a result to standard output. */
void migrate_say(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* Prints an error, unless Ctrl-C has caused it. Returns false. */
bool migrate_fail(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* The same for the error of a target, and for that of migration->target. */
bool migrate_fail_at(const struct target *target);
bool migrate_fail_at_target(const struct migration *migration);

/* ---- exposure.c ---- */

/* What a client without a login may read. */
enum exposure {
    EXPOSES_NOTHING,
    EXPOSES_SOME_KEYS,
    EXPOSES_ALL_KEYS,
};

/* With --publish-data, the result is EXPOSES_NOTHING. Leaves errors in the target. */
bool exposure_of_target(struct migration *migration, enum exposure *ret_exposure);

/* Asks the Redis or kvapp server at this address. */
enum exposure exposure_of_redis(const struct migration *migration, const char *address);

/* Whether the migration presents a client certificate to its source. */
bool exposure_has_source_certificate(const struct migration *migration);

/* The refusal, with its remedy. */
extern const char exposure_sentence[];

#endif
