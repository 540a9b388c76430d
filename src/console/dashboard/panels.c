/*
 * The part of /cluster that fills the panels of the web page. A panel is null while its feature is
 * not in use, and is omitted while the server cannot tell.
 *
 * The page may be open to clients without a login. So panels never contain keys, values, command
 * arguments, passwords, or names that clients have chosen.
 */
#include "console/dashboard/dashboard.h"

#include "base/amounts.h"
#include "base/json.h"
#include "cluster/interface/migration.h"
#include "scripts/runner/script_runner.h"
#include "scripts/state/script.h"
#include "server/connections/front.h"

enum { LINKS_SHOWN_MAX = 16 };

/* ---- this server ---- */

static void put_cache(const struct front *front, struct buf *out)
{
    const struct setting *policy = kv_setting(view_keys(front->node), SETTING_MAXMEMORY_POLICY);
    const struct key_counts keys = view_stats(front->node).keys;
    if (policy->number == POLICY_NOEVICTION) {
        json_put_null(out, "cache");
        return;
    }
    json_begin_object(out, "cache");
    json_put_text(out, "policy", policy->text);
    json_put_number(out, "hits", keys.hits);
    json_put_number(out, "misses", keys.misses);
    json_put_number(out, "evictions", keys.evicted);
    buf_put_u8(out, '}');
}

static void put_memory(const struct front *front, struct buf *out)
{
    const struct memory_usage usage = view_memory_usage(front->node);
    json_begin_object(out, "memory");
    json_put_number(out, "limit_bytes", view_memory(front->node).max);
    json_put_number(out, "keys_bytes", usage.bytes[MEMORY_KEYS]);
    json_put_number(out, "etcd_history_bytes", usage.bytes[MEMORY_ETCD_HISTORY]);
    json_put_number(out, "change_stream_bytes", usage.bytes[MEMORY_CHANGE_STREAM]);
    json_put_number(out, "indexes_bytes", usage.bytes[MEMORY_INDEXES]);
    json_put_number(out, "clients_bytes", usage.bytes[MEMORY_CLIENTS]);
    buf_put_u8(out, '}');
}

/* Counts the connections of a protocol. Those of etcd's JSON gateway count as gRPC. */
static uint64_t count_connections(const struct port *port, const struct protocol *protocol)
{
    uint64_t count = 0;
    for (struct list *at = port->connections.next; at != &port->connections; at = at->next) {
        const struct client_connection *client = CONTAINER_OF(at, struct client_connection, link);
        const struct protocol *spoken = client->is_at_etcd_port ? port->grpc : client->protocol;
        count += spoken == protocol && client->spare == NULL;
    }
    return count;
}

static void put_connections(const struct port *port, struct buf *out)
{
    json_begin_object(out, "connections");
    for (size_t i = 0; port->protocols[i] != NULL; i++) {
        json_put_number(out, port->protocols[i]->name, count_connections(port, port->protocols[i]));
    }
    json_put_number(out, "limit", port->count_max);
    json_put_number(out, "rejected", port->counts.rejected);
    buf_put_u8(out, '}');
}

static void put_quarantine(const struct front *front, struct buf *out)
{
    const struct quarantine_counts counts = view_stats(front->node).quarantine;
    if ((counts.held_index | counts.crashes | counts.voided | counts.refused) == 0) {
        json_put_null(out, "quarantine");
        return;
    }
    json_begin_object(out, "quarantine");
    json_put_number(out, "held_index", counts.held_index);
    json_put_number(out, "crashes", counts.crashes);
    json_put_number(out, "voided", counts.voided);
    json_put_number(out, "refused", counts.refused);
    buf_put_u8(out, '}');
}

static void put_script(const struct front *front, struct buf *out)
{
    const struct script_state *script = script_runner_paused(front->node);
    if (script == NULL || script->running.size == 0) {
        json_put_null(out, "script");
        return;
    }
    json_begin_object(out, "script");
    json_put_number(out, "duration_ms", script_duration_ms(script));
    json_put_bool(out, "is_function", script_is_function(script->running));
    buf_put_u8(out, '}');
}

void panels_put_own(struct front *front, struct buf *out)
{
    const struct group_view view = view_of(front->node);
    put_connections(front->clients, out);
    put_quarantine(front, out);
    put_script(front, out);
    if (!view.is_recovered || !view.has_keys) {
        return;
    }
    put_cache(front, out);
    put_memory(front, out);
    http_shards_put_split(front, out);
    for (size_t i = 0; front->clients->protocols[i] != NULL; i++) {
        if (front->clients->protocols[i]->put_panels != NULL) {
            front->clients->protocols[i]->put_panels(front, out);
        }
    }
}

/* ---- a migration ---- */

static void put_link(const struct source_link *link, uint64_t now_ms, struct buf *out)
{
    json_next_object(out);
    json_put_text(out, "source", link->source);
    json_put_text(out, "keyspace", link->keyspace == FOLLOWED_ETCD ? "etcd" : "redis");
    json_put_text(out, "phase", link->phase);
    json_put_number(out, "lag", link->lag);
    json_put_number(out, "silence_ms", minus(now_ms, link->noted_ms));
    json_put_text(out, "error", link->error);
    buf_put_u8(out, '}');
}

void panels_put_migration(struct front *front, struct buf *out)
{
    struct migration migration;
    if (!view_migration(front->node, &migration)) {
        return;
    }
    if (migration.links == 0) {
        json_put_null(out, "migration");
        return;
    }
    const uint64_t now_ms = view_time_ms(front->node);
    json_begin_object(out, "migration");
    json_put_number(out, "links", migration.links);
    json_put_number(out, "broken_links", migration.broken);
    json_put_number(out, "losses", migration.losses);
    json_put_number(out, "lag", migration.lag);
    json_put_number(out, "silence_ms_max", MIGRATION_SILENT_MS_MAX);
    json_begin_array(out, "sources");
    /* A long list is truncated, so the link in the worst condition comes first. */
    put_link(&migration.worst, now_ms, out);
    struct source_link link = {0};
    for (size_t shown = 1; shown < LINKS_SHOWN_MAX && view_next_link(front->node, &link);) {
        if (strcmp(link.name, migration.worst.name) != 0) {
            put_link(&link, now_ms, out);
            shown++;
        }
    }
    buf_print(out, "]}");
}
