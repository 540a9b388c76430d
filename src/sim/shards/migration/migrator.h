/* The state of a run with --migration, and what the files of this directory offer each other. */
#ifndef SIM_SHARDS_MIGRATION_MIGRATOR_H
#define SIM_SHARDS_MIGRATION_MIGRATOR_H

#include "sim/shards/migration/blocking.h"
#include "sim/shards/migration/mock_source.h"
#include "tools/migrate/from_redis/source.h"

#include <stdatomic.h>

/* What one `kvapp migrate` command knows of the cluster and of the source. */
struct invocation {
    char cluster[SIMULATED_SHARDS_MAX * LIST_SIZE];
    struct migration migration;
    struct source source;
};

/* The thread that follows one link. */
struct link_thread {
    struct blocking_process process;
    enum link_end end;
};

struct migrator {
    struct sharded *run;
    struct mock_source mock;
    struct options *options; /* none is given */

    /* `kvapp migrate` */
    struct blocking_process follow;
    struct invocation *following; /* NULL unless it has started its links */
    struct link_thread threads[SIMULATED_SHARDS_MAX];
    atomic_bool stops;
    bool has_followed; /* It has said that the cluster refuses other writes. */

    /* `kvapp migrate --cut-over` */
    struct blocking_process cut_over;
    uint64_t cut_over_us; /* when the operator first tries it */
    bool is_over;         /* A command has found that no links are left. */

    struct sim_event next; /* the operator's next step */

    /* checks.c */
    struct tcp_link application;
    size_t application_key; /* of its last request */
    uint64_t written_keys;  /* a bit for each key that has accepted its write */
    bool has_opened;        /* A shard has removed its links. */
    struct buf expected;
};

static inline struct migrator *migrator_of(const struct blocking_process *process)
{
    return sharded_of(process->simulation)->migrator;
}

/* ---- migrator.c ---- */

/* Does not connect yet. */
struct invocation *invocation_new(struct blocking_process *process);
void invocation_free(struct invocation *invocation);
/* Finds the shards of both sides, and loads the links. */
bool invocation_discover(struct invocation *invocation, const struct mock_source *mock);

/* ---- follow.c, cut_over.c ---- */

void follow_main(struct blocking_process *process);
void follow_thread_main(struct blocking_process *process);
/* Kills `kvapp migrate`, given any of its threads. */
void follow_kill(void *process);

void cut_over_main(struct blocking_process *process);

/* ---- checks.c ---- */

void application_start(struct migrator *migrator);

#endif
