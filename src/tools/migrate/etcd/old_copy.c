#include "tools/migrate/etcd/old_copy.h"

#include "base/protobuf.h"
#include "state/etcd/import.h"
#include "state/etcd/messages.h"

struct old_copy old_copy_at(int64_t revision, bool is_complete)
{
    return (struct old_copy){
        .scan.is_optional = true, .revision = (uint64_t)revision, .is_complete = is_complete};
}

bool old_copy_compare(struct old_copy *old, struct etcd_follower *follower, struct slice key_value)
{
    struct copy_scan *scan = &old->scan;
    const struct slice key = protobuf_bytes(key_value, KV_KEY);
    while (!scan->has_begun || (scan->key.size > 0 && slice_compare(scan->key, key) < 0)) {
        if (!applier_drain(&follower->base.applier) || !copy_scan_next(scan, follower)) {
            return false;
        }
    }
    if (!slice_equal(scan->key, key)) {
        const bool is_covered = old->is_complete || scan->key.size > 0;
        follower->base.new_keys.count++;
        old->is_contradicted |=
            is_covered && protobuf_number(key_value, KV_CREATE_REVISION) <= old->revision;
    } else if (scan->digest != etcd_import_digest(key_value)) {
        old->is_contradicted |= protobuf_number(key_value, KV_MOD_REVISION) <= old->revision;
    } else {
        old->has_unchanged_key = true;
    }
    return true;
}

void old_copy_finish(struct old_copy *old, struct etcd_follower *follower)
{
    if (old->scan.is_denied || (old->has_unchanged_key && !old->is_contradicted)) {
        follower->base.new_keys.count = 0;
    }
    copy_scan_done(&old->scan);
}
