/* Copies etcd's roles and users. The functions are declared in follower.h. */
#include "tools/migrate/from_etcd/follower.h"

#include "base/escape.h"
#include "base/protobuf.h"
#include "etcd/state/auth.h"
#include "etcd/state/import.h"
#include "etcd/state/messages.h"
#include "tools/migrate/loss_list.h"

/* ---- losses ---- */

/* Without authentication, no client depends on a password. */
static void find_losses(struct slice message, struct losses *losses)
{
    const bool is_enabled = protobuf_number(message, IMPORT_ENABLES_AUTH) != 0;
    struct reader reader = reader_of(message);
    for (struct slice user; is_enabled && next_repeated(&reader, IMPORT_USER, &user);) {
        if (protobuf_bytes(user, IMPORT_PASSWORD_HASH).size == 0) {
            (void)losses_add(losses, LOSS_USER, protobuf_bytes(user, IMPORT_NAME),
                             "etcd does not reveal passwords. Unless it logs in with a "
                             "certificate, run `etcdctl user passwd` at kvapp. Then accept this "
                             "loss");
        }
    }
}

/* Updates the link's losses for a USERS message. Unless the migration is only following, fails if
 * one is not accepted. With `reports`, it also prints the accepted ones. */
static bool review_users(struct etcd_follower *follower, struct slice message, bool reports)
{
    struct migration *migration = follower->migration;
    struct target *target = &migration->target;
    const bool follows = migration->mode == MIGRATE_FOLLOW;
    struct loss_list list = {0};
    bool is_done = applier_drain(&follower->base.applier) &&
                   (!(follows || migration->mode == MIGRATE_CUT_OVER) ||
                    loss_list_accept(migration, target, ETCD_LINK, false)) &&
                   loss_list_open(&list, migration, target, ETCD_LINK);
    if (is_done) {
        find_losses(message, &list.found);
        is_done = loss_list_store(&list, LOSS_BIT(LOSS_USER), NULL);
    }
    const bool are_accepted = follows || (!reports && losses_count_unaccepted(&list.found) == 0) ||
                              losses_report(&list.found);
    loss_list_done(&list);
    return (is_done || etcd_follower_lose_target(follower)) &&
           (are_accepted ||
            etcd_follower_fail(follower, SETBACK_FINAL, "some users lose their passwords"));
}

bool etcd_follower_review_users(struct etcd_follower *follower)
{
    struct buf message = {0};
    const struct migration *migration = follower->migration;
    const bool is_done = etcd_source_put_users(&follower->source, &message) &&
                         review_users(follower, buf_slice(&message), migration->url.is_etcd);
    buf_done(&message);
    return is_done;
}

/* ---- copying ---- */

static bool has_root(struct slice message)
{
    struct reader reader = reader_of(message);
    for (struct slice user; next_repeated(&reader, IMPORT_USER, &user);) {
        if (slice_equal(protobuf_bytes(user, IMPORT_NAME), AUTH_ROOT)) {
            return auth_has_role(user, AUTH_ROOT);
        }
    }
    return false;
}

bool etcd_follower_check_users(struct etcd_follower *follower, struct slice message)
{
    struct target_keyspace keyspace = {0};
    if (!etcd_follower_read_keyspace(follower, &keyspace)) {
        return false;
    }
    return !keyspace.is_auth_enabled || has_root(message) ||
           etcd_follower_fail(
               follower, SETBACK_FINAL,
               "the cluster has auth enabled, but etcd has no user root with the role root; add "
               "that user in etcd, or run `etcdctl auth disable` at kvapp");
}

bool etcd_follower_queue_users(struct etcd_follower *follower)
{
    struct buf message = {0};
    const bool is_read = etcd_source_put_users(&follower->source, &message) &&
                         etcd_follower_check_users(follower, buf_slice(&message)) &&
                         review_users(follower, buf_slice(&message), false);
    if (is_read) {
        protobuf_put_head(&message, IMPORT_SECRET, AUTH_SECRET_SIZE);
        for (size_t i = 0; i < AUTH_SECRET_SIZE / sizeof(uint64_t); i++) {
            buf_put_u64(&message, io_random(follower->migration->io));
        }
        etcd_follower_queue(follower, "USERS", buf_slice(&message));
    }
    buf_done(&message);
    return is_read;
}

/* ---- a rollback ---- */

/* Returns the description of the user or role with this name, or an empty slice. */
static struct slice find_described(struct slice message, uint32_t field, struct slice name)
{
    struct reader reader = reader_of(message);
    for (struct slice described; next_repeated(&reader, field, &described);) {
        if (slice_equal(protobuf_bytes(described, IMPORT_NAME), name)) {
            return described;
        }
    }
    return slice_of(NULL, 0);
}

/* Whether `other` lists all roles or permissions of `one`. */
static bool is_subset(struct slice one, struct slice other)
{
    struct reader wanted = reader_of(one);
    for (struct slice item; next_repeated(&wanted, AUTH_LISTED, &item);) {
        struct reader listed = reader_of(other);
        bool is_listed = false;
        for (struct slice next; !is_listed && next_repeated(&listed, AUTH_LISTED, &next);) {
            is_listed = slice_equal(item, next);
        }
        if (!is_listed) {
            return false;
        }
    }
    return true;
}

static void warn(uint32_t field, struct slice name, const char *difference)
{
    struct buf shown = {0};
    escape_text(name, &shown);
    migrate_say("Warning: the etcd %s %.*s %s", field == IMPORT_USER ? "user" : "role",
                SHOWN(shown), difference);
    buf_done(&shown);
}

/* `in_cluster` is NULL if it is unknown. Neither side reveals passwords. */
static void report_differences(uint32_t field, struct slice at_source, const struct buf *in_cluster)
{
    const struct slice ours = in_cluster == NULL ? slice_of(NULL, 0) : buf_slice(in_cluster);
    struct reader reader = reader_of(at_source);
    for (struct slice theirs; next_repeated(&reader, field, &theirs);) {
        const struct slice name = protobuf_bytes(theirs, IMPORT_NAME);
        const struct slice own = find_described(ours, field, name);
        if (in_cluster == NULL) {
            warn(field, name, "is as it was at the cut-over, and cannot be compared.");
        } else if (own.size == 0) {
            warn(field, name, "was deleted in the cluster, but the source still has it.");
        } else if (!is_subset(own, theirs) || !is_subset(theirs, own)) {
            warn(field, name, "has other permissions at the source.");
        } else if (field == IMPORT_USER) {
            warn(field, name, "has the password that it had at the source before the cut-over.");
        }
    }
    reader = reader_of(ours);
    for (struct slice own; next_repeated(&reader, field, &own);) {
        const struct slice name = protobuf_bytes(own, IMPORT_NAME);
        if (find_described(at_source, field, name).size == 0) {
            warn(field, name, "exists only in the cluster.");
        }
    }
}

/* With etcd's authentication, only the source's login is known to exist in the cluster. */
static bool read_cluster_users(struct etcd_follower *follower, struct buf *out)
{
    struct migration *migration = follower->migration;
    struct target target;
    struct target_keyspace keyspace = {0};
    bool is_read = target_init(&target, migration->io, &migration->connection) &&
                   target_read_etcd(&migration->target, &keyspace);
    if (is_read && keyspace.users_and_roles > 0) {
        const bool is_enabled = keyspace.is_auth_enabled;
        struct etcd_source cluster = {
            .io = migration->io,
            .tls = target.tls,
            .members = &target.servers,
            .user = is_enabled ? follower->source.user : target.channel.user,
            .password = is_enabled ? follower->source.password : target.channel.password};
        if (target.tls != NULL) {
            io_tls_offer_http2(target.tls);
        }
        is_read = etcd_source_connect(&cluster) && etcd_source_put_users(&cluster, out);
        etcd_source_disconnect(&cluster);
    }
    target_done(&target);
    return is_read;
}

void etcd_follower_report_users(struct etcd_follower *follower, bool is_cluster_up)
{
    struct buf at_source = {0};
    struct buf in_cluster = {0};
    const bool is_listed = etcd_source_put_users(&follower->source, &at_source);
    const bool is_known = is_listed && is_cluster_up && read_cluster_users(follower, &in_cluster);
    if (!is_listed || at_source.size + in_cluster.size > 0) {
        migrate_say(
            "Warning: a rollback does not copy etcd's users and roles. Repeat at the source "
            "all changes that were made to them since the cut-over.");
    }
    if (is_listed) {
        report_differences(IMPORT_ROLE, buf_slice(&at_source), is_known ? &in_cluster : NULL);
        report_differences(IMPORT_USER, buf_slice(&at_source), is_known ? &in_cluster : NULL);
    }
    buf_done(&at_source);
    buf_done(&in_cluster);
}
