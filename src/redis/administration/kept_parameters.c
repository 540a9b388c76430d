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
    const char *old_name;
    const char *initial;
    check_function *check;
    int64_t min;
    int64_t max;
    const char *choices; /* "a, b, c" */
    void (*apply)(struct front *front, const char *value);
};

/* ---- checks ---- */

static bool fail(const struct check *check, const char *sentence)
{
    return EXPLAINED(false, check->problem, KEPT_PROBLEM_SIZE, "%s", sentence);
}

static bool check_range(const struct check *check, int64_t number)
{
    if (number < check->row->min || number > check->row->max) {
        return EXPLAINED(false, check->problem, KEPT_PROBLEM_SIZE,
                         "argument must be between %" PRId64 " and %" PRId64 " inclusive",
                         check->row->min, check->row->max);
    }
    (void)snprintf(check->text, KEPT_SIZE_MAX, "%" PRId64, number);
    return true;
}

static bool is_number(const struct check *check)
{
    int64_t number = 0;
    return number_parse(check->value, &number)
               ? check_range(check, number)
               : fail(check, "argument couldn't be parsed into an integer");
}

static bool is_size(const struct check *check)
{
    uint64_t bytes = 0;
    return setting_parse_memory(check->value, &bytes) && bytes <= INT64_MAX
               ? check_range(check, (int64_t)bytes)
               : fail(check, "argument must be a memory value");
}

static bool is_size_or_share(const struct check *check)
{
    const struct slice value = check->value;
    int64_t share = 0;
    if (value.size == 0 || value.data[value.size - 1] != '%' ||
        !number_parse(slice_of(value.data, value.size - 1), &share) || share < 0) {
        return is_size(check) || fail(check, "argument must be a memory or percent value");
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

static bool is_choice(const struct check *check)
{
    for (const char *at = check->row->choices; *at != '\0';) {
        const size_t size = strcspn(at, ",");
        char choice[32];
        (void)snprintf(choice, sizeof choice, "%.*s", (int)size, at);
        if (redis_argument_is(check->value, choice)) {
            (void)snprintf(check->text, KEPT_SIZE_MAX, "%s", choice);
            return true;
        }
        at += size + strspn(at + size, ", ");
    }
    return EXPLAINED(false, check->problem, KEPT_PROBLEM_SIZE,
                     "argument(s) must be one of the following: %s", check->row->choices);
}

static bool is_yes_or_no(const struct check *check)
{
    const bool is_yes = redis_argument_is(check->value, "yes");
    if (!is_yes && !redis_argument_is(check->value, "no")) {
        return fail(check, "argument must be 'yes' or 'no'");
    }
    (void)snprintf(check->text, KEPT_SIZE_MAX, "%s", is_yes ? "yes" : "no");
    return true;
}

/* Takes the next word of a value. False: there is none. */
static bool next_word(struct slice *value, struct slice *ret_word)
{
    size_t begin = 0;
    while (begin < value->size && value->data[begin] == ' ') {
        begin++;
    }
    size_t end = begin;
    while (end < value->size && value->data[end] != ' ') {
        end++;
    }
    *ret_word = slice_of(value->data + begin, end - begin);
    *value = slice_of(value->data + end, value->size - end);
    return end > begin;
}

/* Pairs of seconds and changes. */
static bool is_save_points(const struct check *check)
{
    struct slice left = check->value;
    struct slice word;
    size_t count = 0;
    size_t size = 0;
    check->text[0] = '\0';
    for (; next_word(&left, &word); count++) {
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
    for (size_t count = 0; next_word(&left, &word); count++) {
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
    if (!is_number(check)) {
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
    return is_number(check) &&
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
    return is_size(check) && (strtoull(check->text, NULL, 10) <= RESP_ARGUMENT_SIZE_MAX ||
                              fail(check, "the maximum is 512 MiB"));
}

static bool is_keepalive(const struct check *check)
{
    enum { PROBE_S = 60 }; /* io/posix.c */
    return is_number(check) &&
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
    while (next_word(&left, &word)) {
        size_t class = 0;
        while (class < CLASSES && !redis_argument_is(word, classes[class])) {
            class++;
        }
        class = redis_argument_is(word, "replica") ? 1 : class;
        for (size_t i = 0; i < 3; i++) {
            if (!next_word(&left, &word)) {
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
    for (kept->percentile_count = 0; next_word(&left, &word); kept->percentile_count++) {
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

#define YES_NO(called, first) {.name = (called), .initial = (first), .check = is_yes_or_no}
#define NUMBER(called, first, lowest, highest)                                                     \
    {                                                                                              \
        .name = (called),                                                                          \
        .initial = (first),                                                                        \
        .check = is_number,                                                                        \
        .min = (lowest),                                                                           \
        .max = (highest),                                                                          \
    }
#define PACKED(called, former, first)                                                              \
    {                                                                                              \
        .name = (called),                                                                          \
        .old_name = (former),                                                                      \
        .initial = (first),                                                                        \
        .check = is_number,                                                                        \
        .max = INT64_MAX,                                                                          \
    }
#define SIZE(called, first, lowest)                                                                \
    {                                                                                              \
        .name = (called),                                                                          \
        .initial = (first),                                                                        \
        .check = is_size,                                                                          \
        .min = (lowest),                                                                           \
        .max = INT64_MAX,                                                                          \
    }

STATIC_CHECK(RESP_ARGUMENT_SIZE_MAX == 536870912, "that is the value of proto-max-bulk-len");

static const struct kept_row rows[] = {
    {.name = "acllog-max-len",
     .initial = "128",
     .check = is_number,
     .max = 10000,
     .apply = apply_acl_log},
    NUMBER("active-expire-effort", "1", 1, 10),
    YES_NO("activedefrag", "no"),
    YES_NO("activerehashing", "yes"),
    YES_NO("aof-load-truncated", "yes"),
    YES_NO("aof-rewrite-incremental-fsync", "yes"),
    YES_NO("aof-use-rdb-preamble", "yes"),
    {.name = "appendfsync",
     .initial = "always",
     .check = is_choice,
     .choices = "everysec, always, no"},
    YES_NO("appendonly", "yes"),
    SIZE("auto-aof-rewrite-min-size", "67108864", 0),
    NUMBER("auto-aof-rewrite-percentage", "100", 0, INT32_MAX),
    {.name = "busy-reply-threshold",
     .old_name = "lua-time-limit",
     .initial = "5000",
     .check = is_number,
     .max = INT64_MAX},
    {.name = "client-output-buffer-limit",
     .initial = "normal 0 0 0 slave 268435456 67108864 60 pubsub 33554432 8388608 60",
     .check = is_buffer_limits,
     .apply = apply_buffer_limits},
    YES_NO("crash-log-enabled", "yes"),
    YES_NO("dynamic-hz", "yes"),
    PACKED("hash-max-listpack-entries", "hash-max-ziplist-entries", "512"),
    PACKED("hash-max-listpack-value", "hash-max-ziplist-value", "64"),
    PACKED("hll-sparse-max-bytes", NULL, "3000"),
    NUMBER("hz", "10", 0, INT32_MAX),
    YES_NO("jemalloc-bg-thread", "yes"),
    {.name = "latency-tracking",
     .initial = "yes",
     .check = is_yes_or_no,
     .apply = apply_latency_tracking},
    {.name = "latency-tracking-info-percentiles",
     .initial = "50 99 99.9",
     .check = is_percentiles,
     .apply = apply_percentiles},
    YES_NO("lazyfree-lazy-eviction", "no"),
    YES_NO("lazyfree-lazy-expire", "no"),
    YES_NO("lazyfree-lazy-server-del", "no"),
    YES_NO("lazyfree-lazy-user-del", "no"),
    YES_NO("lazyfree-lazy-user-flush", "no"),
    NUMBER("list-compress-depth", "0", 0, INT32_MAX),
    {.name = "list-max-listpack-size",
     .old_name = "list-max-ziplist-size",
     .initial = "-2",
     .check = is_number,
     .min = INT32_MIN,
     .max = INT32_MAX},
    NUMBER("lookahead", "16", 1, INT32_MAX),
    {.name = "masterauth", .initial = "", .check = is_secret},
    {.name = "masteruser", .initial = "", .check = is_secret},
    NUMBER("max-new-connections-per-cycle", "10", 1, INT32_MAX),
    NUMBER("max-new-tls-connections-per-cycle", "1", 1, INT32_MAX),
    {.name = "maxmemory-clients",
     .initial = "0",
     .check = is_size_or_share,
     .max = INT64_MAX,
     .apply = apply_clients_memory},
    NUMBER("maxmemory-eviction-tenacity", "10", 0, 100),
    {.name = "min-replicas-max-lag",
     .old_name = "min-slaves-max-lag",
     .initial = "10",
     .check = is_number,
     .max = INT32_MAX},
    {.name = "min-replicas-to-write",
     .old_name = "min-slaves-to-write",
     .initial = "0",
     .check = is_replicas,
     .max = INT32_MAX},
    YES_NO("no-appendfsync-on-rewrite", "no"),
    {.name = "proto-max-bulk-len",
     .initial = "536870912",
     .check = is_bulk_size,
     .min = 1024 * 1024,
     .max = INT64_MAX,
     .apply = apply_bulk_size},
    YES_NO("rdb-save-incremental-fsync", "yes"),
    YES_NO("rdbchecksum", "yes"),
    YES_NO("rdbcompression", "yes"),
    NUMBER("repl-backlog-ttl", "3600", 0, INT64_MAX),
    YES_NO("repl-disable-tcp-nodelay", "no"),
    YES_NO("repl-diskless-sync", "yes"),
    NUMBER("repl-diskless-sync-delay", "5", 0, INT32_MAX),
    {.name = "repl-ping-replica-period",
     .old_name = "repl-ping-slave-period",
     .initial = "10",
     .check = is_number,
     .min = 1,
     .max = INT32_MAX},
    NUMBER("repl-timeout", "60", 1, INT32_MAX),
    SIZE("replica-full-sync-buffer-limit", "0", 0),
    {.name = "replica-priority",
     .old_name = "slave-priority",
     .initial = "100",
     .check = is_priority,
     .max = INT32_MAX},
    {.name = "replica-read-only",
     .old_name = "slave-read-only",
     .initial = "yes",
     .check = is_yes_or_no},
    {.name = "replica-serve-stale-data",
     .old_name = "slave-serve-stale-data",
     .initial = "no",
     .check = is_never_stale},
    {.name = "save", .initial = "", .check = is_save_points},
    PACKED("set-max-intset-entries", NULL, "512"),
    PACKED("set-max-listpack-entries", NULL, "128"),
    PACKED("set-max-listpack-value", NULL, "64"),
    NUMBER("shutdown-timeout", "10", 0, INT32_MAX),
    YES_NO("stop-writes-on-bgsave-error", "yes"),
    SIZE("stream-node-max-bytes", "4096", 0),
    NUMBER("stream-node-max-entries", "100", 0, INT64_MAX),
    {.name = "tcp-keepalive", .initial = "60", .check = is_keepalive, .max = INT32_MAX},
    PACKED("zset-max-listpack-entries", "zset-max-ziplist-entries", "128"),
    PACKED("zset-max-listpack-value", "zset-max-ziplist-value", "64"),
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
        if (redis_argument_is(name, rows[i].name) ||
            (rows[i].old_name != NULL && redis_argument_is(name, rows[i].old_name))) {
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
    return rows[place].check(&check);
}

void kept_set(struct front *front, size_t place, const char *value)
{
    free(front->redis->kept.values[place]);
    front->redis->kept.values[place] = memory_copy_string(value);
    if (rows[place].apply != NULL) {
        rows[place].apply(front, value);
    }
}
