/* The web page's etcd panel, and the figures that it shares with the table of statistics. */
#include "base/json.h"
#include "etcd/etcd_front.h"
#include "etcd/maintenance/cluster.h"
#include "etcd/state/keyspace.h"
#include "etcd/watch/stream.h"
#include "server/connections/front.h"

uint64_t etcd_count_watchers(const struct front *front)
{
    const struct list *streams = &front->etcd->services->watches.streams;
    uint64_t count = 0;
    for (struct list *at = streams->next; at != streams; at = at->next) {
        count += CONTAINER_OF(at, struct watch_stream, link)->by_id.count;
    }
    return count;
}

uint64_t etcd_compacted_revision(const struct map *map)
{
    return etcd_compacted(map) < 0 ? 0 : (uint64_t)etcd_compacted(map);
}

void etcd_put_panels(struct front *front, struct buf *out)
{
    const struct map *map = view_map(front->node);
    if (map == NULL) {
        return;
    }
    const uint64_t leases = etcd_leases_count(map);
    const uint64_t watchers = etcd_count_watchers(front);
    if (etcd_revision(map) <= 1 && leases + watchers == 0) {
        json_put_null(out, "etcd");
        return;
    }
    json_begin_object(out, "etcd");
    json_put_number(out, "keys", etcd_sizes(map).keys);
    json_put_number(out, "revision", (uint64_t)etcd_revision(map));
    json_put_number(out, "compacted_revision", etcd_compacted_revision(map));
    json_put_number(out, "leases", leases);
    json_put_number(out, "watchers", watchers);
    buf_put_u8(out, '}');
}
