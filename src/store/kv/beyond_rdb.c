#include "store/kv/beyond_rdb.h"

#include "etcd/state/keyspace.h"
#include "store/records/users.h"

#include <inttypes.h>

void beyond_rdb_add_losses(const struct map *map, struct losses *losses)
{
    const uint64_t etcd_keys = etcd_sizes(map).keys;
    if (etcd_keys > 0) {
        (void)losses_add(losses, LOSS_TYPE, slice_of_string("etcd"),
                         "an RDB file cannot contain the %" PRIu64
                         " etcd keys; a backup or `etcdctl make-mirror` copies them",
                         etcd_keys);
    }
    for (struct stored_user user = {0}; user_next(map, user.name, &user);) {
        if (!slice_equal(user.name, slice_of_string("default")) &&
            !slice_equal(user.name, slice_of_string("admin"))) {
            (void)losses_add(losses, LOSS_USER, user.name,
                             "an RDB file cannot contain users; ACL LIST prints their rules");
        }
    }
}
