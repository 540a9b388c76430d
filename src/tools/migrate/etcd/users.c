/* Copies etcd's roles and users. The functions are declared in follower.h. */
#include "tools/migrate/etcd/follower.h"

#include "base/escape.h"
#include "base/protobuf.h"
#include "state/etcd/auth.h"
#include "state/etcd/import.h"
#include "state/etcd/messages.h"

void etcd_say_users_without_password(struct slice message)
{
    struct buf names = {0};
    bool has_password = false;
    struct reader reader = reader_of(message);
    for (struct slice user; next_repeated(&reader, IMPORT_USER, &user);) {
        if (protobuf_bytes(user, IMPORT_PASSWORD_HASH).size > 0) {
            has_password = true;
        } else {
            buf_put_u8(&names, ' ');
            escape_text(protobuf_bytes(user, IMPORT_NAME), &names);
        }
    }
    if (names.size > 0) {
        migrate_say("etcd does not reveal passwords. Unless they log in with certificates, these "
                    "users need `etcdctl user passwd` at kvapp:%.*s",
                    SHOWN(names));
    }
    if (!has_password && protobuf_number(message, IMPORT_ENABLES_AUTH) != 0) {
        migrate_say("No user has a password at first, so root needs its client certificate at "
                    "kvapp, too.");
    }
    buf_done(&names);
}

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
                         etcd_follower_check_users(follower, buf_slice(&message));
    if (is_read) {
        protobuf_put_head(&message, IMPORT_SECRET, AUTH_SECRET_SIZE);
        for (size_t i = 0; i < AUTH_SECRET_SIZE / sizeof(uint64_t); i++) {
            buf_put_u64(&message, io_random(follower->migration->io));
        }
        etcd_follower_queue(follower, "USERS", buf_slice(&message));
        etcd_say_users_without_password(buf_slice(&message));
    }
    buf_done(&message);
    return is_read;
}
