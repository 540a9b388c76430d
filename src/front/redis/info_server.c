#include "front/redis/info.h"

#include "base/prng.h"
#include "base/version.h"
#include "front/front.h"
#include "front/redis/execute.h"
#include "front/redis/members.h"
#include "io/process.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

/* Reads zeros in the simulator, where the process is not this server. */
static void read_process(const struct front *front, struct io_process *ret_process)
{
    *ret_process = (struct io_process){0};
    if (front->process != NULL) {
        front->process(ret_process);
    }
}

/* ---- server ---- */

/* Appends the path of the configuration file, if the embedding program has an option for it. */
static void put_config_file(void *to, const struct kvapp_setting *setting)
{
    if (strcmp(setting->name, "config") == 0) {
        buf_print(to, "%s", setting->value);
    }
}

void info_server(struct front *front, struct buf *out)
{
    struct io_process process;
    char id[MEMBER_ID_SIZE];
    read_process(front, &process);
    members_redis_id(front, front->config->id, id);
    const char *colon = strrchr(front->config->client_address, ':');
    const uint64_t uptime_s = view_of(front->node).uptime_ms / 1000;
    const size_t threads = io_threads_count(front->io);
    const uint32_t turns_per_second = 1000 / front->config->timing.event_loop_ms;
    buf_print(out, "redis_version:%s\r\nredis_mode:%s\r\nkvapp_version:%s\r\n",
              front->config->redis_version,
              front->options->redis_mode == KVAPP_REDIS_BOTH ? "standalone"
                                                             : members_redis_mode(front),
              KVAPP_VERSION);
    buf_print(out, "os:%s\r\narch_bits:%zu\r\nmultiplexing_api:%s\r\n", process.system,
              8 * sizeof(void *), io_backend_name(front->io));
#ifndef __clang__
    buf_print(out, "gcc_version:%d.%d.%d\r\n", __GNUC__, __GNUC_MINOR__, __GNUC_PATCHLEVEL__);
#endif
    buf_print(out, "process_id:%ld\r\nrun_id:%s\r\ntcp_port:%s\r\n", (long)getpid(), id,
              colon == NULL ? "" : colon + 1);
    buf_print(out,
              "server_time_usec:%" PRIu64 "\r\nuptime_in_seconds:%" PRIu64
              "\r\nuptime_in_days:%" PRIu64 "\r\n",
              1000 * io_wall_ms(front->io), uptime_s, uptime_s / 86400);
    buf_print(out, "hz:%" PRIu32 "\r\nconfigured_hz:%" PRIu32 "\r\n", turns_per_second,
              turns_per_second);
    buf_print(out, "executable:%s\r\nconfig_file:", process.program);
    if (front->options->settings != NULL) {
        front->options->settings->list(front->options->settings->context, put_config_file, out);
    }
    buf_print(out, "\r\nio_threads_active:%d\r\nkvapp_network_threads:%zu\r\n", threads > 0,
              threads);
}

/* ---- clients ---- */

void info_clients(struct front *front, struct buf *out)
{
    const size_t blocked = redis_blocked_count(front);
    buf_print(out,
              "connected_clients:%zu\r\nmaxclients:%zu\r\nblocked_clients:%zu\r\n"
              "tracking_clients:%zu\r\n",
              port_client_count(front->clients), front->clients->count_max, blocked,
              front->redis->tracking.count);
}

/* ---- memory ---- */

void memory_use(const struct front *front, struct memory_use *ret_use)
{
    struct io_process process;
    struct io_memory memory;
    read_process(front, &process);
    io_memory(front->io, &memory);
    const uint64_t dataset = kv_memory(view_keys(front->node));
    const uint64_t reusable =
        memory_reusable(front->memory, process.memory, dataset + front->memory->beside_state);
    *ret_use = (struct memory_use){
        .used = process.memory > reusable + dataset ? process.memory - reusable : dataset,
        .dataset = dataset,
        .resident = process.memory,
        .peak = process.memory_peak,
    };
    for (size_t i = 0; i < memory.limit_count; i++) {
        if (memory.limits[i].kind == IO_MEMORY_MACHINE) {
            ret_use->machine = memory.limits[i].size;
        }
    }
}

/* Appends a size as a number, and for people as Redis does, such as "1.50M". */
static void put_size(struct buf *out, const char *name, uint64_t bytes)
{
    static const char units[] = "BKMGTP";
    size_t unit = 0;
    double size = (double)bytes;
    while (size >= 1024 && units[unit + 1] != '\0') {
        size /= 1024;
        unit++;
    }
    buf_print(out, "%s:%" PRIu64 "\r\n%s_human:%.*f%c\r\n", name, bytes, name, unit == 0 ? 0 : 2,
              size, units[unit]);
}

void info_memory(struct front *front, struct buf *out)
{
    struct memory_use use;
    memory_use(front, &use);
    put_size(out, "used_memory", use.used);
    put_size(out, "used_memory_rss", use.resident);
    put_size(out, "used_memory_peak", use.peak);
    buf_print(out, "used_memory_overhead:%" PRIu64 "\r\nused_memory_dataset:%" PRIu64 "\r\n",
              use.used - use.dataset, use.dataset);
    const struct memory_usage usage = memory_usage_now(front->node);
    buf_print(out,
              "used_memory_keys:%" PRIu64 "\r\nused_memory_etcd_history:%" PRIu64
              "\r\nused_memory_change_stream:%" PRIu64 "\r\nmem_clients_normal:%" PRIu64 "\r\n",
              usage.bytes[MEMORY_KEYS], usage.bytes[MEMORY_ETCD_HISTORY],
              usage.bytes[MEMORY_CHANGE_STREAM], usage.bytes[MEMORY_CLIENTS]);
    if (use.machine != 0) {
        put_size(out, "total_system_memory", use.machine);
    }
    put_size(out, "maxmemory", memory_configured_max(front->memory));
    buf_print(out, "maxmemory_policy:%s\r\n",
              kv_setting(view_keys(front->node), SETTING_MAXMEMORY_POLICY)->text);
    if (use.resident >= use.used && use.used > 0) {
        buf_print(out, "mem_fragmentation_ratio:%.2f\r\nmem_fragmentation_bytes:%" PRIu64 "\r\n",
                  (double)use.resident / (double)use.used, use.resident - use.used);
    }
    buf_print(out,
              "number_of_cached_scripts:%zu\r\nnumber_of_functions:%" PRIu64
              "\r\nnumber_of_libraries:%" PRIu64 "\r\nmem_allocator:libc\r\n",
              front->redis->script_cache.texts.table.count,
              kv_database_counts(view_keys(front->node), FUNCTIONS_DATABASE).stored,
              kv_database_counts(view_keys(front->node), LIBRARIES_DATABASE).stored);
}

/* ---- persistence ---- */

void info_persistence(struct front *front, struct buf *out)
{
    const struct view_stats stats = view_stats(front->node);
    buf_print(out, "loading:0\r\nasync_loading:0\r\n");
    buf_print(out,
              "rdb_changes_since_last_save:%" PRIu64
              "\r\nrdb_bgsave_in_progress:%d\r\nrdb_last_save_time:%" PRIu64
              "\r\nrdb_last_bgsave_status:%s\r\n",
              kv_applied_index(view_keys(front->node)) - stats.snapshot_index,
              stats.is_taking_snapshot, last_save_s(front),
              stats.has_snapshot_failed ? "err" : "ok");
    buf_print(out, "aof_enabled:1\r\naof_rewrite_in_progress:0\r\naof_last_write_status:%s\r\n",
              stats.is_disk_full ? "err" : "ok");
    buf_print(out, "log_entries:%" PRIu64 "\r\nlog_bytes:%" PRIu64 "\r\nlog_syncs:%" PRIu64 "\r\n",
              stats.log.entries, stats.log.bytes, stats.log.syncs);
}

/* ---- cpu, keyspace ---- */

void info_cpu(struct front *front, struct buf *out)
{
    struct io_process process;
    read_process(front, &process);
    buf_print(out,
              "used_cpu_sys:%.6f\r\nused_cpu_user:%.6f\r\nused_cpu_sys_children:0.000000\r\n"
              "used_cpu_user_children:0.000000\r\n",
              (double)process.system_us / 1e6, (double)process.user_us / 1e6);
}

/* Estimates the mean time to live of the keys that have one from a sample, as Redis does. The
 * result is exact for a few keys. */
static uint64_t average_ttl_ms(const struct items *items, uint64_t now_ms)
{
    enum { SAMPLE_SIZE = 128, PROBES_MAX = 2048 };
    const uint64_t candidates = items->expiring + items->of_fields;
    const uint64_t for_sample = 1 + candidates / SAMPLE_SIZE;
    const uint64_t for_probes = candidates > PROBES_MAX ? items_count(items) / PROBES_MAX : 1;
    const uint64_t stride = for_sample > for_probes ? for_sample : for_probes;
    struct prng chance;
    prng_init(&chance, candidates);
    double sum_ms = 0;
    uint64_t count = 0;
    for (uint64_t rank = 0; items->expiring > 0 && rank < items_count(items);
         rank += prng_between(&chance, 1, 2 * stride - 1)) {
        struct elements_place place;
        struct item room;
        elements_seek(&items->elements, rank, &place);
        if (!elements_skip_to_expiring(&items->elements, &place)) {
            break;
        }
        rank = elements_rank(&items->elements, &place);
        const uint64_t expires_ms = items_at(items, &place, &room)->facts.expires_ms;
        if (expires_ms > now_ms) {
            sum_ms += (double)(expires_ms - now_ms);
            count++;
        }
    }
    const double average_ms = count == 0 ? 0 : sum_ms / (double)count;
    return average_ms < (double)INT64_MAX ? (uint64_t)average_ms : INT64_MAX;
}

void info_keyspace(struct front *front, struct buf *out)
{
    const struct map *map = kv_map(view_keys(front->node));
    uint64_t *averages_ms = front->redis->average_ttl_ms;
    for (unsigned i = 0; i < DATABASES; i++) {
        const struct kv_key_counts counts = kv_database_counts(view_keys(front->node), i);
        if (counts.stored == 0) {
            continue;
        }
        if (map != NULL) {
            averages_ms[i] = average_ttl_ms(&map->databases[i].items, view_time_ms(front->node));
        }
        buf_print(out,
                  "db%u:keys=%" PRIu64 ",expires=%" PRIu64 ",avg_ttl=%" PRIu64 ",subexpiry=%" PRIu64
                  "\r\n",
                  i, counts.stored, counts.expiring, averages_ms[i], counts.of_fields);
    }
}
