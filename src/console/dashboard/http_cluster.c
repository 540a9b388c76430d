/* The path /cluster: the status of all members, for the web page at "/". */
#include "console/dashboard/dashboard.h"

#include "base/json.h"
#include "cluster/interface/health.h"
#include "cluster/peers/reports.h"
#include "server/connections/front.h"
#include "server/http_port/http_status.h"
#include "store/records/machines.h"

#include <inttypes.h>

static void put_silent(const struct member_view *member, struct buf *out)
{
    buf_put_u8(out, '{');
    json_put_number(out, "id", member->id);
    json_put_text(out, "address", member->address);
    json_put_bool(out, "reachable", false);
    json_put_bool(out, "voter", member->is_voter);
    if (member->is_witness) {
        json_put_bool(out, "witness", true);
    }
    buf_put_u8(out, '}');
}

static void put_member(struct front *front, const struct member_view *member, struct buf *out)
{
    const struct slice report = reports_of(front->reports, member->id);
    if (member->id == front->config->id) {
        http_status_put_report(front, HEALTH_REDACTED, out);
    } else if (report.size > 0) {
        buf_append_slice(out, report);
    } else {
        put_silent(member, out);
    }
}

static void put_backup(struct front *front, struct buf *out)
{
    struct health health;
    view_health(front->node, HEALTH_REDACTED, &health);
    if (health.backup.by[0] == '\0') {
        json_put_null(out, "backup");
        return;
    }
    json_begin_object(out, "backup");
    json_put_number(out, "age_seconds", health.backup.age_ms / 1000);
    json_put_text(out, "by", health.backup.by);
    buf_put_u8(out, '}');
}

static void put_archive(struct front *front, struct buf *out)
{
    struct archive_view archive;
    view_archive(front->node, &archive);
    if (archive.note.chain == 0) {
        json_put_null(out, "archive");
        return;
    }
    json_begin_object(out, "archive");
    json_put_text(out, "place", archive.note.place);
    json_put_number(out, "first_revision", archive.note.first_index);
    json_put_number(out, "first_time_ms", archive.note.first_ms);
    json_put_number(out, "last_revision", archive.note.last_index);
    json_put_number(out, "last_time_ms", archive.note.last_ms);
    json_put_number(out, "lag_ms", archive.lag_ms);
    buf_put_u8(out, '}');
}

/* Writes the ids of the voters. A member that starts or has lost its data does not know that it is
 * one. */
static void put_voters(const struct members *members, struct buf *out)
{
    json_begin_array(out, "voters");
    for (size_t i = 0; i < members->count; i++) {
        if (members->at[i].is_voter) {
            json_next_element(out);
            buf_print(out, "%" PRIu64, members->at[i].id);
        }
    }
    buf_put_u8(out, ']');
}

/* Lists the machine's placements in this shard, including those of members that were removed. */
static void put_machine(struct slice description, const struct machine_record *machine,
                        struct buf *out)
{
    struct placement placement;
    json_next_object(out);
    json_put_text(out, "name", machine->name);
    json_put_text(out, "state", machine_state_name(description, machine));
    json_begin_array(out, "placements");
    for (struct reader at = reader_of(description); description_next_placement(&at, &placement);) {
        if (strcmp(placement.machine, machine->name) == 0) {
            json_next_object(out);
            json_put_number(out, "shard", placement.shard);
            json_put_number(out, "id", placement.id);
            json_put_text(out, "address", placement.address);
            buf_put_u8(out, '}');
        }
    }
    buf_print(out, "]}");
}

static void put_machines(const struct front *front, struct buf *out)
{
    const struct map *map = view_of(front->node).has_keys ? kv_map(view_keys(front->node)) : NULL;
    if (map == NULL) {
        return;
    }
    struct buf description = {0};
    struct machine_record machine;
    machines_describe(map, &description);
    json_begin_array(out, "machines");
    for (struct reader at = reader_of(buf_slice(&description));
         description_next_machine(&at, &machine);) {
        put_machine(buf_slice(&description), &machine, out);
    }
    buf_put_u8(out, ']');
    buf_done(&description);
}

void http_cluster_write(struct front *front, struct buf *out)
{
    const struct members members = view_members(front->node);
    buf_put_u8(out, '{');
    json_put_number(out, "id", front->config->id);
    put_backup(front, out);
    put_archive(front, out);
    put_voters(&members, out);
    json_begin_array(out, "members");
    if (view_of_member(front->node, front->config->id).address == NULL) {
        http_status_put_report(front, HEALTH_REDACTED,
                               out); /* It still starts, or is no member yet. */
    }
    for (size_t i = 0; i < members.count; i++) {
        json_next_element(out);
        put_member(front, &members.at[i], out);
    }
    buf_put_u8(out, ']');
    put_machines(front, out);
    panels_put_migration(front, out);
    http_shards_put_overview(front, out);
    buf_print(out, "}\n");
}
