/*
 * Releases the leases that a cut-over holds (etcd/state/import.h). The old etcd still confirms
 * keepalives, so a lease may expire in the cluster only once it has expired there, or etcd has
 * stopped. The holds are state of the cluster, so killing the command ends no lease early.
 *
 * The first function returns false after a setback. The others print why they fail.
 */
#include "tools/migrate/from_etcd/follower.h"

#include "base/amounts.h"
#include "base/number.h"

#include <inttypes.h>

#define RECORD_CUT_OVER "cutting-over" /* of the link */

enum {
    POLL_MS = 250,
    STOPPED_US = 5 * 1000 * 1000, /* A shorter outage may be a restart. */
    SECONDS_MAX = 3600,
};

struct held_lease {
    int64_t id;
    uint64_t due_us; /* It cannot have expired in etcd before this time. */
};

struct watch {
    struct etcd_follower *follower;
    struct buf leases; /* struct held_lease */
    bool is_listed;
    bool is_connected;
    uint64_t stopped_us; /* since when no member has listened; 0: one may */
};

/* ---- the cluster ---- */

bool etcd_leases_announce_cut_over(struct etcd_follower *follower, bool is_running)
{
    struct target *target = &follower->migration->target;
    return target_record(target, ETCD_LINK, RECORD_CUT_OVER, is_running ? "1" : "0") ||
           target->lacks_link || etcd_follower_lose_target(follower);
}

/* Waits for a cluster that is down. */
static bool read_record(struct etcd_follower *follower, const char *link, const char *name,
                        char ret_value[LINK_TEXT_SIZE])
{
    struct target *target = &follower->migration->target;
    while (!target_read_record(target, link, name, ret_value)) {
        if (target->channel.is_refused || !channel_sleep(target->channel.io, POLL_MS)) {
            return migrate_fail_at(target);
        }
    }
    return true;
}

bool etcd_leases_await_cut_over(struct etcd_follower *follower)
{
    char value[LINK_TEXT_SIZE];
    channel_close(&follower->migration->target.channel); /* It may have unread replies. */
    for (bool is_first = true; read_record(follower, ETCD_LINK, RECORD_CUT_OVER, value);
         is_first = false) {
        if (strcmp(value, "1") != 0) {
            return true;
        }
        if (is_first) {
            migrate_say("Waiting for the cut-over. If it was killed, repeat it.");
        }
        if (!channel_sleep(follower->migration->io, POLL_MS)) {
            break;
        }
    }
    return false;
}

bool etcd_leases_are_held(struct etcd_follower *follower, bool *ret_are_held)
{
    struct target *target = &follower->migration->target;
    char value[LINK_TEXT_SIZE];
    if (!target_read_record(target, "", RECORD_HELD_LEASES, value)) {
        return migrate_fail_at(target);
    }
    *ret_are_held = value[0] != '\0';
    return true;
}

/* A NULL id stands for all leases. The caller retries after a failure. */
static bool release(struct watch *watch, const char *id)
{
    struct response reply;
    return target_demand(&watch->follower->migration->target, WORDS("KV.FOLLOW", "RELEASE", id),
                         &reply);
}

/* ---- the old etcd ---- */

/* Tries each member. Only a refused connection shows that a member has stopped: one that does not
 * respond may still serve its clients. */
static void reconnect(struct watch *watch)
{
    struct etcd_source *source = &watch->follower->source;
    bool is_stopped = true;
    for (size_t i = 0; i < source->members->count && !watch->is_connected; i++) {
        source->member = (source->member + 1) % source->members->count;
        watch->is_connected = etcd_source_connect_member(source);
        is_stopped = is_stopped && !watch->is_connected && etcd_source_is_stopped(source);
    }
    if (!is_stopped || watch->stopped_us == 0) {
        watch->stopped_us = is_stopped ? io_clock_us(source->io) : 0;
    }
}

static bool list(struct watch *watch)
{
    struct buf ids = {0};
    watch->is_listed = etcd_source_list_leases(&watch->follower->source, &ids);
    for (struct reader reader = reader_of(buf_slice(&ids)); reader.left > 0;) {
        const struct held_lease lease = {.id = (int64_t)reader_u64(&reader)};
        buf_append(&watch->leases, &lease, sizeof lease);
    }
    buf_done(&ids);
    return watch->is_listed;
}

/* Releases the leases that have expired in etcd. Returns whether etcd has responded. */
static bool release_expired(struct watch *watch)
{
    struct etcd_source *source = &watch->follower->source;
    struct held_lease *leases = (void *)watch->leases.data;
    for (size_t i = watch->leases.size / sizeof *leases; i-- > 0;) {
        const uint64_t now_us = io_clock_us(source->io);
        char id[INTEGER_TEXT_SIZE_MAX + 1];
        int64_t seconds = 0;
        if (now_us < leases[i].due_us) {
            continue;
        }
        if (!etcd_source_lease_left(source, leases[i].id, &seconds)) {
            return false;
        }
        (void)snprintf(id, sizeof id, "%" PRId64, leases[i].id);
        if (seconds >= 0) {
            leases[i].due_us = now_us + least((uint64_t)seconds, SECONDS_MAX) * 1000 * 1000;
        } else if (release(watch, id)) {
            watch->leases.size -= sizeof *leases;
            leases[i] = leases[watch->leases.size / sizeof *leases];
        }
    }
    return etcd_source_probe(source, 0);
}

/* Returns whether etcd can no longer renew any lease. */
static bool look(struct watch *watch)
{
    struct etcd_source *source = &watch->follower->source;
    if (!watch->is_connected) {
        reconnect(watch);
    }
    watch->is_connected =
        watch->is_connected && (watch->is_listed || list(watch)) && release_expired(watch);
    return (watch->is_listed && watch->leases.size == 0) ||
           (watch->stopped_us != 0 && io_clock_us(source->io) >= watch->stopped_us + STOPPED_US);
}

/* Another etcd's leases say nothing about those that the cluster holds. */
static bool check_source(const struct watch *watch, uint64_t cluster_id)
{
    struct etcd_follower *follower = watch->follower;
    if (!watch->is_connected) {
        follower->setback = SETBACK_AT_SOURCE;
        return follower->source.failure.is_temporary || etcd_follower_report(follower);
    }
    return cluster_id == 0 || follower->source.cluster_id == cluster_id ||
           migrate_fail("the cluster holds the leases of another etcd; name that one");
}

bool etcd_leases_release(struct etcd_follower *follower, bool *ret_were_held)
{
    struct migration *migration = follower->migration;
    struct watch watch = {.follower = follower};
    struct target_keyspace keyspace = {0};
    char held[LINK_TEXT_SIZE] = "";
    if (!etcd_leases_are_held(follower, ret_were_held)) {
        return false;
    }
    if (!*ret_were_held) {
        return true;
    }
    if (!target_read_etcd(&migration->target, &keyspace)) {
        return migrate_fail_at_target(migration);
    }
    migrate_say("Keep this command running, and stop etcd when its clients have moved. Until "
                "then, a lease lasts for as long as etcd renews it.");
    reconnect(&watch);
    bool runs = check_source(&watch, keyspace.receipt.cluster_id);
    while (runs && (runs = read_record(follower, "", RECORD_HELD_LEASES, held)) &&
           held[0] != '\0') {
        runs = (look(&watch) && release(&watch, NULL)) ||
               (migration->target.channel.is_refused ? migrate_fail_at_target(migration)
                                                     : channel_sleep(migration->io, POLL_MS));
    }
    buf_done(&watch.leases);
    follower->setback = SETBACK_PRINTED;
    migrate_say(runs ? "The cluster's leases no longer depend on etcd."
                     : "Some leases cannot expire until this command runs again.");
    return runs;
}
