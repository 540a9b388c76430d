#include "redis/administration/kept_parameters.h"

#include "redis/connection.h"
#include "server/connections/front.h"

#include "base/fixed_text.h"
#include "base/memory.h"
#include "base/number.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

/* What a client's value is checked for, and where the result goes. */
struct check {
    const struct kept_row *row;
    const struct front *front;
    struct slice value;
    char *text;    /* KEPT_SIZE_MAX */
    char *problem; /* KEPT_PROBLEM_SIZE */
};

typedef bool check_function(const struct check *check);

struct kept_row {
    const char *name;
    const char *initial;
    const char *old_name;
    struct setting_syntax syntax;
    check_function *check; /* NULL: has_syntax */
    void (*apply)(struct front *front, const char *value);
};

/* ---- checks ---- */

static bool fail(const struct check *check, const char *sentence)
{
    return EXPLAINED(false, check->problem, KEPT_PROBLEM_SIZE, "%s", sentence);
}

static bool has_syntax(const struct check *check)
{
    struct setting setting;
    if (!setting_parse_as(&check->row->syntax, check->value, &setting, check->problem)) {
        return false;
    }
    (void)snprintf(check->text, KEPT_SIZE_MAX, "%s", setting.text);
    return true;
}

static bool is_size_or_share(const struct check *check)
{
    const struct slice value = check->value;
    int64_t share = 0;
    if (value.size == 0 || value.data[value.size - 1] != '%' ||
        !number_parse(slice_of(value.data, value.size - 1), &share) || share < 0) {
        return has_syntax(check) || fail(check, "argument must be a memory or percent value");
    }
    if (share > 100) {
        return fail(check, "percentage argument must be less or equal to 100");
    }
    (void)snprintf(check->text, KEPT_SIZE_MAX, "%" PRId64 "%%", share);
    return true;
}

/* Such a value is accepted, but nobody needs it. */
static bool is_secret(const struct check *check)
{
    (void)snprintf(check->text, KEPT_SIZE_MAX, "%s", check->value.size == 0 ? "" : "(redacted)");
    return true;
}

static bool is_yes_or_no(const struct check *check)
{
    const bool is_yes = slice_is_word(check->value, "yes");
    if (!is_yes && !slice_is_word(check->value, "no")) {
        return fail(check, "argument must be 'yes' or 'no'");
    }
    (void)snprintf(check->text, KEPT_SIZE_MAX, "%s", is_yes ? "yes" : "no");
    return true;
}

/* Pairs of seconds and changes. */
static bool is_save_points(const struct check *check)
{
    struct slice left = check->value;
    struct slice word;
    size_t count = 0;
    size_t size = 0;
    check->text[0] = '\0';
    for (; slice_take_word(&left, &word); count++) {
        int64_t number = 0;
        if (!number_parse(word, &number) || number < (count % 2 == 0) ||
            size > KEPT_SIZE_MAX - 32) {
            return fail(check, "Invalid save parameters");
        }
        size += (size_t)snprintf(check->text + size, KEPT_SIZE_MAX - size, "%s%" PRId64,
                                 count == 0 ? "" : " ", number);
    }
    return count % 2 == 0 || fail(check, "Invalid save parameters");
}

static bool is_percentiles(const struct check *check)
{
    struct slice left = check->value;
    struct slice word;
    size_t size = 0;
    check->text[0] = '\0';
    for (size_t count = 0; slice_take_word(&left, &word); count++) {
        double percent = 0;
        if (!number_parse_double(word, &percent) || count == PERCENTILES_MAX) {
            return fail(check, "Invalid latency-tracking-info-percentiles parameters");
        }
        if (!(percent >= 0 && percent <= 100)) {
            return fail(check, "latency-tracking-info-percentiles parameters should sit between "
                               "[0.0,100.0]");
        }
        size += (size_t)snprintf(check->text + size, KEPT_SIZE_MAX - size, "%s%g",
                                 count == 0 ? "" : " ", round(percent * 10) / 10);
    }
    return true;
}

/* A write is answered when a majority has it, so that many replicas need no check. */
static bool is_replicas(const struct check *check)
{
    const size_t voters = view_members(check->front->node).voter_count;
    if (!has_syntax(check)) {
        return false;
    }
    if (strtoull(check->text, NULL, 10) <= voters / 2) {
        return true;
    }
    return EXPLAINED(false, check->problem, KEPT_PROBLEM_SIZE,
                     "the maximum is %zu, the number of replicas that every write waits for to "
                     "reach a majority. Use WAIT to wait for more",
                     voters / 2);
}

static bool is_priority(const struct check *check)
{
    return has_syntax(check) &&
           (strcmp(check->text, check->row->initial) == 0 ||
            fail(check, "any voter can be elected. Use FAILOVER TO to choose the leader, or a "
                        "learner (`kvapp client member`) for a server that never leads"));
}

static bool is_never_stale(const struct check *check)
{
    return is_yes_or_no(check) &&
           (strcmp(check->text, "no") == 0 ||
            fail(check,
                 "Redis clients never get stale data, so reads fail while there is no leader"));
}

static bool is_bulk_size(const struct check *check)
{
    return has_syntax(check) && (strtoull(check->text, NULL, 10) <= RESP_ARGUMENT_SIZE_MAX ||
                                 fail(check, "the maximum is 512 MiB"));
}

static bool is_keepalive(const struct check *check)
{
    enum { PROBE_S = 60 }; /* io/posix.c */
    return has_syntax(check) &&
           (strcmp(check->text, "0") == 0 || strtoull(check->text, NULL, 10) >= PROBE_S ||
            fail(check, "idle connections are probed every 60 seconds. Set `timeout` to close them "
                        "earlier"));
}

/* ---- client-output-buffer-limit ---- */

enum { CLASSES = 3 };

static const char *const classes[CLASSES] = {"normal", "slave", "pubsub"};

struct buffer_limits {
    uint64_t numbers[CLASSES][3]; /* hard limit, soft limit, seconds */
};

static struct buffer_limits read_limits(const char *text)
{
    struct buffer_limits limits = {{{0}}};
    for (size_t class = 0; class < CLASSES; class++) {
        const char *at = strstr(text, classes[class]) + strlen(classes[class]);
        for (size_t i = 0; i < 3; i++) {
            char *end;
            limits.numbers[class][i] = strtoull(at, &end, 10);
            at = end;
        }
    }
    return limits;
}

static bool is_buffer_limits(const struct check *check)
{
    const struct kept_parameters *kept = &check->front->redis->kept;
    struct buffer_limits limits =
        read_limits(kept_value(kept, kept_find(slice_of_string(check->row->name))));
    struct slice left = check->value;
    struct slice word;
    while (slice_take_word(&left, &word)) {
        size_t class = slice_find_word(word, classes, CLASSES);
        class = slice_is_word(word, "replica") ? 1 : class;
        for (size_t i = 0; i < 3; i++) {
            if (!slice_take_word(&left, &word)) {
                return fail(check, "Wrong number of arguments in buffer limit configuration.");
            }
            if (class < CLASSES && !(i < 2 ? setting_parse_memory(word, &limits.numbers[class][i])
                                           : redis_parse_number(word, &limits.numbers[class][i]))) {
                return fail(check, "Error in hard, soft or soft_seconds setting in buffer limit "
                                   "configuration.");
            }
        }
        if (class == CLASSES) {
            return fail(check, "Invalid client class specified in buffer limit configuration.");
        }
    }
    size_t size = 0;
    for (size_t class = 0; class < CLASSES; class++) {
        const uint64_t *numbers = limits.numbers[class];
        size += (size_t)snprintf(check->text + size, KEPT_SIZE_MAX - size,
                                 "%s%s %" PRIu64 " %" PRIu64 " %" PRIu64, class == 0 ? "" : " ",
                                 classes[class], numbers[0], numbers[1], numbers[2]);
    }
    return true;
}

static void apply_buffer_limits(struct front *front, const char *value)
{
    const struct buffer_limits limits = read_limits(value);
    const uint64_t *normal = limits.numbers[0];
    const uint64_t *replica = limits.numbers[1];
    const uint64_t *pubsub = limits.numbers[2];
    front->redis->kept.normal = (struct output_limit){normal[0], normal[1], normal[2]};
    front->redis->kept.replica = (struct output_limit){replica[0], replica[1], replica[2]};
    front->redis->kept.pubsub = (struct output_limit){pubsub[0], pubsub[1], pubsub[2]};
}

bool output_limit_is_broken(const struct output_limit *limit, size_t unread, uint64_t now_ms,
                            uint64_t *since_ms)
{
    if (limit->soft == 0 || unread < limit->soft) {
        *since_ms = 0;
    } else if (*since_ms == 0) {
        *since_ms = now_ms;
    }
    return (limit->hard != 0 && unread >= limit->hard) ||
           (*since_ms != 0 && now_ms > *since_ms && (now_ms - *since_ms) / 1000 >= limit->soft_s);
}

/* ---- others that change something ---- */

static void apply_clients_memory(struct front *front, const char *value)
{
    char *end;
    const int64_t number = strtoll(value, &end, 10);
    front->redis->kept.clients_memory = *end == '%' ? -number : number;
}

uint64_t kept_clients_memory(const struct kept_parameters *kept, uint64_t memory_max)
{
    enum { SIZE_MIN = 128 * 1024 }; /* Below that, nobody could send the next CONFIG SET. */
    const int64_t number = kept->clients_memory;
    const uint64_t size = number < 0 ? memory_max / 100 * (uint64_t)-number : (uint64_t)number;
    return size == 0 || size > SIZE_MIN ? size : SIZE_MIN;
}

static void apply_latency_tracking(struct front *front, const char *value)
{
    front->redis->kept.tracks_latency = strcmp(value, "yes") == 0;
}

static void apply_percentiles(struct front *front, const char *value)
{
    struct slice left = slice_of_string(value);
    struct slice word;
    struct kept_parameters *kept = &front->redis->kept;
    for (kept->percentile_count = 0; slice_take_word(&left, &word); kept->percentile_count++) {
        double percent = 0;
        CHECK(number_parse_double(word, &percent));
        kept->percentiles[kept->percentile_count] = (uint32_t)lround(percent * 10);
    }
}

static void apply_bulk_size(struct front *front, const char *value)
{
    front->redis->kept.bulk_max = strtoull(value, NULL, 10);
}

static void apply_acl_log(struct front *front, const char *value)
{
    front->users->acl_log.count_max = strtoull(value, NULL, 10);
}

/* ---- the parameters ---- */

STATIC_CHECK(RESP_ARGUMENT_SIZE_MAX == 536870912, "that is the value of proto-max-bulk-len");

static const struct kept_row rows[] = {
    {"acllog-max-len", "128", ACCEPTS_NUMBER(0, 10000), .apply = apply_acl_log},
    {"active-expire-effort", "1", ACCEPTS_NUMBER(1, 10)},
    {"activedefrag", "no", .check = is_yes_or_no},
    {"activerehashing", "yes", .check = is_yes_or_no},
    {"aof-load-truncated", "yes", .check = is_yes_or_no},
    {"aof-rewrite-incremental-fsync", "yes", .check = is_yes_or_no},
    {"aof-use-rdb-preamble", "yes", .check = is_yes_or_no},
    {"appendfsync", "always", ACCEPTS_CHOICE("everysec, always, no")},
    {"appendonly", "yes", .check = is_yes_or_no},
    {"auto-aof-rewrite-min-size", "67108864", ACCEPTS_MEMORY(0)},
    {"auto-aof-rewrite-percentage", "100", ACCEPTS_NUMBER(0, INT32_MAX)},
    {"busy-reply-threshold", "5000", ACCEPTS_NUMBER(0, INT64_MAX), .old_name = "lua-time-limit"},
    {"client-output-buffer-limit",
     "normal 0 0 0 slave 268435456 67108864 60 pubsub 33554432 8388608 60",
     .check = is_buffer_limits, .apply = apply_buffer_limits},
    {"crash-log-enabled", "yes", .check = is_yes_or_no},
    {"dynamic-hz", "yes", .check = is_yes_or_no},
    {"hash-max-listpack-entries", "512", ACCEPTS_NUMBER(0, INT64_MAX),
     .old_name = "hash-max-ziplist-entries"},
    {"hash-max-listpack-value", "64", ACCEPTS_NUMBER(0, INT64_MAX),
     .old_name = "hash-max-ziplist-value"},
    {"hll-sparse-max-bytes", "3000", ACCEPTS_NUMBER(0, INT64_MAX)},
    {"hz", "10", ACCEPTS_NUMBER(0, INT32_MAX)},
    {"jemalloc-bg-thread", "yes", .check = is_yes_or_no},
    {"latency-tracking", "yes", .check = is_yes_or_no, .apply = apply_latency_tracking},
    {"latency-tracking-info-percentiles", "50 99 99.9", .check = is_percentiles,
     .apply = apply_percentiles},
    {"lazyfree-lazy-eviction", "no", .check = is_yes_or_no},
    {"lazyfree-lazy-expire", "no", .check = is_yes_or_no},
    {"lazyfree-lazy-server-del", "no", .check = is_yes_or_no},
    {"lazyfree-lazy-user-del", "no", .check = is_yes_or_no},
    {"lazyfree-lazy-user-flush", "no", .check = is_yes_or_no},
    {"list-compress-depth", "0", ACCEPTS_NUMBER(0, INT32_MAX)},
    {"list-max-listpack-size", "-2", ACCEPTS_NUMBER(INT32_MIN, INT32_MAX),
     .old_name = "list-max-ziplist-size"},
    {"lookahead", "16", ACCEPTS_NUMBER(1, INT32_MAX)},
    {"masterauth", "", .check = is_secret},
    {"masteruser", "", .check = is_secret},
    {"max-new-connections-per-cycle", "10", ACCEPTS_NUMBER(1, INT32_MAX)},
    {"max-new-tls-connections-per-cycle", "1", ACCEPTS_NUMBER(1, INT32_MAX)},
    {"maxmemory-clients", "0", ACCEPTS_MEMORY(0), .check = is_size_or_share,
     .apply = apply_clients_memory},
    {"maxmemory-eviction-tenacity", "10", ACCEPTS_NUMBER(0, 100)},
    {"min-replicas-max-lag", "10", ACCEPTS_NUMBER(0, INT32_MAX), .old_name = "min-slaves-max-lag"},
    {"min-replicas-to-write", "0", ACCEPTS_NUMBER(0, INT32_MAX), .check = is_replicas,
     .old_name = "min-slaves-to-write"},
    {"no-appendfsync-on-rewrite", "no", .check = is_yes_or_no},
    {"proto-max-bulk-len", "536870912", ACCEPTS_MEMORY(1024 * 1024), .check = is_bulk_size,
     .apply = apply_bulk_size},
    {"rdb-save-incremental-fsync", "yes", .check = is_yes_or_no},
    {"rdbchecksum", "yes", .check = is_yes_or_no},
    {"rdbcompression", "yes", .check = is_yes_or_no},
    {"repl-backlog-ttl", "3600", ACCEPTS_NUMBER(0, INT64_MAX)},
    {"repl-disable-tcp-nodelay", "no", .check = is_yes_or_no},
    {"repl-diskless-sync", "yes", .check = is_yes_or_no},
    {"repl-diskless-sync-delay", "5", ACCEPTS_NUMBER(0, INT32_MAX)},
    {"repl-ping-replica-period", "10", ACCEPTS_NUMBER(1, INT32_MAX),
     .old_name = "repl-ping-slave-period"},
    {"repl-timeout", "60", ACCEPTS_NUMBER(1, INT32_MAX)},
    {"replica-full-sync-buffer-limit", "0", ACCEPTS_MEMORY(0)},
    {"replica-priority", "100", ACCEPTS_NUMBER(0, INT32_MAX), .check = is_priority,
     .old_name = "slave-priority"},
    {"replica-read-only", "yes", .check = is_yes_or_no, .old_name = "slave-read-only"},
    {"replica-serve-stale-data", "no", .check = is_never_stale,
     .old_name = "slave-serve-stale-data"},
    {"save", "", .check = is_save_points},
    {"set-max-intset-entries", "512", ACCEPTS_NUMBER(0, INT64_MAX)},
    {"set-max-listpack-entries", "128", ACCEPTS_NUMBER(0, INT64_MAX)},
    {"set-max-listpack-value", "64", ACCEPTS_NUMBER(0, INT64_MAX)},
    {"shutdown-timeout", "10", ACCEPTS_NUMBER(0, INT32_MAX)},
    {"stop-writes-on-bgsave-error", "yes", .check = is_yes_or_no},
    {"stream-node-max-bytes", "4096", ACCEPTS_MEMORY(0)},
    {"stream-node-max-entries", "100", ACCEPTS_NUMBER(0, INT64_MAX)},
    {"tcp-keepalive", "60", ACCEPTS_NUMBER(0, INT32_MAX), .check = is_keepalive},
    {"zset-max-listpack-entries", "128", ACCEPTS_NUMBER(0, INT64_MAX),
     .old_name = "zset-max-ziplist-entries"},
    {"zset-max-listpack-value", "64", ACCEPTS_NUMBER(0, INT64_MAX),
     .old_name = "zset-max-ziplist-value"},
};

enum { ROWS = sizeof rows / sizeof rows[0] };

STATIC_CHECK((int)ROWS <= (int)KEPT_MAX, "each parameter has a place");

void kept_init(struct front *front)
{
    for (size_t i = 0; i < ROWS; i++) {
        if (rows[i].apply != NULL) {
            rows[i].apply(front, rows[i].initial);
        }
    }
}

void kept_done(struct kept_parameters *kept)
{
    for (size_t i = 0; i < ROWS; i++) {
        free(kept->values[i]);
    }
}

size_t kept_find(struct slice name)
{
    for (size_t i = 0; i < ROWS; i++) {
        if (slice_is_word(name, rows[i].name) ||
            (rows[i].old_name != NULL && slice_is_word(name, rows[i].old_name))) {
            return i;
        }
    }
    return KEPT_MAX;
}

const char *kept_name(size_t place)
{
    return place < ROWS ? rows[place].name : NULL;
}

const char *kept_old_name(size_t place)
{
    return rows[place].old_name;
}

const char *kept_value(const struct kept_parameters *kept, size_t place)
{
    return kept->values[place] != NULL ? kept->values[place] : rows[place].initial;
}

uint64_t kept_number(const struct kept_parameters *kept, const char *name)
{
    return strtoull(kept_value(kept, kept_find(slice_of_string(name))), NULL, 10);
}

bool kept_check(const struct front *front, size_t place, struct slice value,
                char ret_value[KEPT_SIZE_MAX], char ret_problem[KEPT_PROBLEM_SIZE])
{
    const struct check check = {
        .row = &rows[place],
        .front = front,
        .value = value,
        .text = ret_value,
        .problem = ret_problem,
    };
    return rows[place].check != NULL ? rows[place].check(&check) : has_syntax(&check);
}

void kept_set(struct front *front, size_t place, const char *value)
{
    free(front->redis->kept.values[place]);
    front->redis->kept.values[place] = memory_copy_string(value);
    if (rows[place].apply != NULL) {
        rows[place].apply(front, value);
    }
}
