#include "sim/redis/pressure/load.h"

#include "base/amounts.h"
#include "base/limits.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

enum {
    NAME_SIZE = 32,
    WORDS_MAX = LIMIT(20000, 24),           /* of one request */
    REQUEST_SIZE = LIMIT(512 * 1024, 4096), /* of those that fill a collection */
    COPIES_MAX = 16,
    SESSIONS_MAX = LIMIT(2000, 12), /* of one request */
    LEAF_SIZE = 1024,
    INDEX_COUNT = 4,
    ARTICLES_MAX = 8000,
    TAG_COUNT = LIMIT(16, 4), /* of an article */
    TAG_SIZE = LIMIT(500, 100),
    EMBEDDING_SIZE = LIMIT(4096, 256),
    LUA_STRING_SIZE = LIMIT(256 * 1024, 4096),
};

/* ---- encoding ---- */

void load_line(struct load *load, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    /* NOLINTNEXTLINE(clang-analyzer-valist.Uninitialized) */
    buf_vprint(&load->out, format, arguments);
    va_end(arguments);
    buf_print(&load->out, "\r\n");
    load->request_count++;
}

static void put_word(struct load *load, const char *word)
{
    buf_print(&load->out, "$%zu\r\n%s\r\n", strlen(word), word);
}

static void put_number(struct load *load, const char *prefix, uint64_t number)
{
    char word[NAME_SIZE];
    (void)snprintf(word, sizeof word, "%s%" PRIu64, prefix, number);
    put_word(load, word);
}

/* Appends a word that differs from all earlier ones. */
static void put_value(struct load *load, size_t size)
{
    size = larger(size, sizeof(uint64_t));
    buf_print(&load->out, "$%zu\r\n", size);
    uint8_t *bytes = memset(buf_extend(&load->out, size), 'v', size);
    put_u64(bytes, load->next_member++);
    buf_print(&load->out, "\r\n");
}

static void begin_request(struct load *load, size_t word_count, const char *name)
{
    buf_print(&load->out, "*%zu\r\n", word_count);
    put_word(load, name);
    load->request_count++;
}

/* The caller appends `argument_count` words. */
static void begin_script(struct load *load, const char *text, size_t argument_count)
{
    begin_request(load, 3 + argument_count, "EVAL");
    put_word(load, text);
    put_word(load, "0");
}

/* ---- writes ---- */

static void put_string(struct load *load)
{
    put_number(load, "page:", load->next_key++ % load->key_count);
    put_value(load, load->value_size);
}

void load_sets(struct load *load, size_t size)
{
    for (size_t done = 0; done < size; done += load->value_size) {
        begin_request(load, 3, "SET");
        put_string(load);
    }
}

void load_mset(struct load *load, size_t size)
{
    const size_t count = least(size / load->value_size + 1, WORDS_MAX);
    begin_request(load, 1 + 2 * count, "MSET");
    for (size_t i = 0; i < count; i++) {
        put_string(load);
    }
}

void load_transaction_of_sets(struct load *load, size_t size)
{
    load_line(load, "MULTI");
    load_sets(load, size);
    load_line(load, "EXEC");
}

static void put_elements(struct load *load, const char *command, const char *key, size_t size)
{
    const size_t count = least(size, REQUEST_SIZE) / load->element_size + 1;
    for (size_t done = 0; done < size; done += count * load->element_size) {
        begin_request(load, 2 + count, command);
        put_word(load, key);
        for (size_t i = 0; i < count; i++) {
            put_value(load, load->element_size);
        }
    }
}

void load_push(struct load *load, size_t size)
{
    put_elements(load, "RPUSH", "events", size);
}

void load_add(struct load *load, size_t size)
{
    put_elements(load, "SADD", "seen", size);
    load->added_size += size;
}

static void put_large_string(struct load *load, size_t size)
{
    begin_request(load, 3, "SET");
    put_word(load, "large");
    put_value(load, size);
}

static void put_large_member(struct load *load, size_t size)
{
    begin_request(load, 4, "ZADD");
    put_word(load, "schedule");
    put_word(load, "1");
    put_value(load, size);
}

/* Copies the set until the copies have about `size` bytes. */
static void put_unions(struct load *load, size_t size)
{
    const uint64_t count = size / larger(load->added_size, 1) + 1;
    for (uint64_t i = 0; i < least(count, COPIES_MAX); i++) {
        load_line(load, "SUNIONSTORE union:%" PRIu64 " seen none", i);
    }
}

static void delete_results(struct load *load)
{
    load_line(load, "DEL large schedule job result document filter");
    for (unsigned i = 0; i < COPIES_MAX; i++) {
        load_line(load, "DEL union:%u", i);
    }
}

void load_delete_large_keys(struct load *load)
{
    delete_results(load);
    load_line(load, "DEL events seen sessions");
}

static void put_deletes(struct load *load, size_t size)
{
    delete_results(load);
    const size_t count = least(size / load->value_size + 1, WORDS_MAX);
    begin_request(load, 1 + count, "DEL");
    for (size_t i = 0; i < count; i++) {
        put_number(load, "page:", simulation_draw(load->simulation, 0, load->key_count - 1));
    }
}

/* ---- small values ---- */

/* The caller appends `count` words. */
static void begin_on_sessions(struct load *load, size_t count, const char *for_keys,
                              const char *for_fields)
{
    begin_request(load, 1 + load->has_session_hash + count,
                  load->has_session_hash ? for_fields : for_keys);
    if (load->has_session_hash) {
        put_word(load, "sessions");
    }
}

static void put_random_session(struct load *load)
{
    put_number(load, "session:", simulation_draw(load->simulation, 0, load->session_count));
}

void load_sessions(struct load *load, uint64_t count)
{
    for (uint64_t some; (some = least(count, SESSIONS_MAX)) > 0; count -= some) {
        begin_on_sessions(load, 2 * some, "MSET", "HSET");
        for (uint64_t i = 0; i < some; i++) {
            put_number(load, "session:", load->session_count++);
            put_value(load, load->session_size);
        }
    }
}

void load_session_deletes(struct load *load, uint64_t count)
{
    for (uint64_t some; (some = least(count, WORDS_MAX)) > 0; count -= some) {
        begin_on_sessions(load, some, "DEL", "HDEL");
        for (uint64_t i = 0; i < some; i++) {
            put_random_session(load);
        }
    }
}

void load_jobs(struct load *load, uint64_t count)
{
    for (uint64_t some; (some = least(count, SESSIONS_MAX)) > 0; count -= some) {
        begin_request(load, 2 + 2 * some, "RPUSH");
        put_word(load, "jobs");
        for (uint64_t i = 0; i < some; i++) {
            put_value(load, load->session_size);
            put_word(load, "cancelled");
        }
    }
}

/* Returns how many sessions to change, so that the leaves which they are in have `size` bytes. */
static uint64_t scattered_count(const struct load *load, size_t size)
{
    return least(size / LEAF_SIZE, load->session_count / 4) + 1;
}

static void put_cleanup(struct load *load, size_t size)
{
    load_session_deletes(load, scattered_count(load, size));
}

static void put_session_updates(struct load *load, size_t size)
{
    for (uint64_t left = scattered_count(load, size), some; left > 0; left -= some) {
        some = least(left, SESSIONS_MAX);
        begin_on_sessions(load, 2 * some, "MSET", "HSET");
        for (uint64_t i = 0; i < some; i++) {
            put_random_session(load);
            put_value(load, load->session_size);
        }
    }
}

static void put_cleaning_script(struct load *load, size_t size)
{
    begin_script(
        load,
        load->has_session_hash
            ? "for i = 1, ARGV[1] do redis.call('HDEL', 'sessions', 'session:' .. i * 4) end"
            : "for i = 1, ARGV[1] do redis.call('DEL', 'session:' .. i * 4) end",
        1);
    put_number(load, "", scattered_count(load, size));
}

/* A backup is a snapshot too, whose file is then sent. */
static void put_snapshot(struct load *load, size_t size)
{
    load_line(load, "BGSAVE");
    put_cleanup(load, size);
}

/* ---- large replies ---- */

static void put_read(struct load *load, size_t)
{
    static const char *const reads[] = {
        "LRANGE events 0 -1", "SMEMBERS seen", "SUNION seen union:0",
        "SORT events ALPHA",  "GET large",     "ZRANGE schedule 0 -1",
        "HGETALL job",        "DUMP events",   "KEYS *",
    };
    const size_t count = sizeof reads / sizeof reads[0];
    load_line(load, "%s", reads[simulation_draw(load->simulation, 0, count - 1)]);
}

static void put_mget(struct load *load, size_t size)
{
    const size_t count = least(size / load->value_size + 1, WORDS_MAX);
    begin_request(load, 1 + count, "MGET");
    for (size_t i = 0; i < count; i++) {
        put_number(load, "page:", i % load->key_count);
    }
}

static void put_drain(struct load *load, size_t size)
{
    if (simulation_chance(load->simulation, 50)) {
        load_line(load, "LPOP events %zu", size / load->element_size + 1);
    } else {
        load_line(load, "LRANGE events 0 -1");
        load_line(load, "DEL events");
    }
}

/* A large reply, followed by writes that need much memory. */
static void put_report(struct load *load, size_t size)
{
    load_line(load, "LRANGE events 0 -1");
    put_unions(load, size);
}

/* ---- JSON documents and Bloom filters ---- */

/* Replaces a document by an array of strings. */
static void put_document(struct load *load, size_t size)
{
    const size_t count = size / load->element_size + 1;
    begin_request(load, 4, "JSON.SET");
    put_word(load, "document");
    put_word(load, "$");
    buf_print(&load->out, "$%zu\r\n", count * (load->element_size + strlen(",\"\"")) + 1);
    for (size_t i = 0; i < count; i++) {
        buf_print(&load->out, i == 0 ? "[\"" : ",\"");
        memset(buf_extend(&load->out, load->element_size), 'v', load->element_size);
        buf_put_u8(&load->out, '"');
    }
    buf_print(&load->out, "]\r\n");
}

/* A short request that makes a document grow by `size` bytes, or reads all of it. */
static void put_document_use(struct load *load, size_t size)
{
    const size_t count = least(size / load->element_size + 1, WORDS_MAX);
    if (simulation_chance(load->simulation, 50)) {
        const bool is_text = simulation_chance(load->simulation, 50);
        load_line(load, is_text ? "JSON.GET document" : "DUMP document");
        return;
    }
    load_line(load, "JSON.SET document $ []");
    begin_request(load, 3 + count, "JSON.ARRAPPEND");
    put_word(load, "document");
    put_word(load, "$");
    for (size_t i = 0; i < count; i++) {
        put_word(load, "0");
    }
    begin_request(load, 4, "JSON.SET");
    put_word(load, "document");
    put_word(load, "$[*]");
    buf_print(&load->out, "$%zu\r\n\"", load->element_size + strlen("\"\""));
    memset(buf_extend(&load->out, load->element_size), 'v', load->element_size);
    buf_print(&load->out, "\"\r\n");
}

/* An empty filter takes no memory, but each item then allocates a few blocks of its bitmap. */
static void put_filter(struct load *load, size_t size)
{
    enum { ITEM_SIZE = LIMIT(8192, 1024), CAPACITY = LIMIT(40 * 1000 * 1000, 10 * 1000) };
    const size_t count = least(size / ITEM_SIZE + 1, WORDS_MAX);
    begin_request(load, 5 + count, "BF.INSERT");
    put_word(load, "filter");
    put_word(load, "CAPACITY");
    put_number(load, "", CAPACITY);
    put_word(load, "ITEMS");
    for (size_t i = 0; i < count; i++) {
        put_value(load, 0);
    }
}

/* ---- search indexes ---- */

/* Every index has its own copy of each tag, so together they outgrow their documents. */
static void create_index(struct load *load, uint64_t number)
{
    load_line(load,
              "FT._CREATEIFNX index:%" PRIu64 " PREFIX 1 article: SCHEMA tags TAG "
              "embedding VECTOR FLAT 6 TYPE FLOAT32 DIM %zu DISTANCE_METRIC L2",
              number, EMBEDDING_SIZE / sizeof(float));
}

static void put_articles(struct load *load, size_t size)
{
    for (size_t done = 0; done < size; done += TAG_COUNT * TAG_SIZE + EMBEDDING_SIZE) {
        begin_request(load, 6, "HSET");
        put_number(load, "article:", simulation_draw(load->simulation, 0, ARTICLES_MAX));
        put_word(load, "tags");
        buf_print(&load->out, "$%d\r\n", TAG_COUNT * TAG_SIZE);
        for (size_t i = 0; i < TAG_COUNT; i++) {
            buf_print(&load->out, "%0*" PRIu64 ",", TAG_SIZE - 1, load->next_member++);
        }
        buf_print(&load->out, "\r\n");
        put_word(load, "embedding");
        buf_print(&load->out, "$%d\r\n%0*" PRIu64 "\r\n", EMBEDDING_SIZE, EMBEDDING_SIZE,
                  load->next_member);
    }
}

void load_indexed(struct load *load, size_t size)
{
    static const char *const searches[][2] = {
        {"SEARCH", "* LIMIT 0 10000"},
        {"SEARCH", "@tags:{00*} SORTBY tags"},
        {"AGGREGATE", "* LOAD * WITHCURSOR COUNT 1 MAXIDLE 2000"},
        {"AGGREGATE", "* SORTBY 1 @tags MAX 10000 GROUPBY 1 @tags LIMIT 0 1"},
        {"TAGVALS", "tags"},
        {"DROPINDEX", ""},
    };
    const size_t count = sizeof searches / sizeof searches[0];
    const uint64_t number = simulation_draw(load->simulation, 0, INDEX_COUNT - 1);
    const uint64_t choice = simulation_draw(load->simulation, 0, count + 1);
    create_index(load, number);
    put_articles(load, size);
    if (choice < count) {
        load_line(load, "FT.%s index:%" PRIu64 " %s", searches[choice][0], number,
                  searches[choice][1]);
    }
}

/* ---- scripts ---- */

void load_script_argument(struct load *load, size_t size)
{
    begin_script(load, "return redis.call('HSET', 'job', 'data', ARGV[1])", 1);
    put_value(load, size);
}

/* Appends a script that holds `held` bytes in Lua, and then writes `written` bytes. */
static void put_script(struct load *load, size_t held, size_t written)
{
    begin_script(load,
                 "local held, part = {}, string.rep('s', ARGV[1]) "
                 "for i = 1, ARGV[2] do held[i] = i .. part end "
                 "for i = 1, ARGV[3] do redis.call('RPUSH', 'result', part) end "
                 "return #held",
                 3);
    put_number(load, "", LUA_STRING_SIZE);
    put_number(load, "", held / LUA_STRING_SIZE);
    put_number(load, "", written / LUA_STRING_SIZE);
}

void load_script_holding(struct load *load, size_t size)
{
    put_script(load, size, 0);
}

static void put_writing_script(struct load *load, size_t size)
{
    const size_t held = simulation_draw(load->simulation, 0, size);
    put_script(load, held, size - held);
}

/* The same, but one command writes everything. The zeros take no memory, but their inverse does. */
static void put_inverting_script(struct load *load, size_t size)
{
    const size_t held = simulation_draw(load->simulation, 0, size);
    begin_script(load,
                 "local held, part = {}, string.rep('s', ARGV[1]) "
                 "for i = 1, ARGV[2] do held[i] = i .. part end "
                 "redis.call('DEL', 'job') redis.call('SETRANGE', 'job', ARGV[3], 'x') "
                 "redis.call('BITOP', 'NOT', 'large', 'job') return redis.call('DEL', 'job')",
                 3);
    put_number(load, "", LUA_STRING_SIZE);
    put_number(load, "", held / LUA_STRING_SIZE);
    put_number(load, "", least(size - held, STRING_SIZE_MAX - 1));
}

/* The items set enough bits to allocate nearly every block of a filter of up to 150 MB. */
void load_script_holding_and_writing(struct load *load, size_t held, size_t written)
{
    enum { BYTES_PER_ITEM = 9 }; /* of the filter, at this error rate */
    begin_script(load,
                 "local held, part, items = {}, string.rep('s', ARGV[1]), {} "
                 "for i = 1, ARGV[2] do held[i] = i .. part end "
                 "for i = 1, 7000 do items[i] = i end "
                 "redis.call('BF.RESERVE', 'filter', '1e-15', ARGV[3]) "
                 "redis.call('BF.MADD', 'filter', unpack(items)) "
                 "return redis.call('DEL', 'filter')",
                 3);
    put_number(load, "", LUA_STRING_SIZE);
    put_number(load, "", held / LUA_STRING_SIZE);
    put_number(load, "", written / BYTES_PER_ITEM);
}

static void put_popping_script(struct load *load, size_t size)
{
    begin_script(load, "return redis.call('LPOP', 'events', ARGV[1])", 1);
    put_number(load, "", size / load->element_size + 1);
}

const struct load_kind load_kinds[] = {
    {"strings", load_sets, true},
    {"an MSET", load_mset, true},
    {"list elements", load_push, true},
    {"set members", load_add, true},
    {"a large string", put_large_string, true},
    {"a large member", put_large_member, true},
    {"a script's argument", load_script_argument, true},
    {"copies of a set", put_unions, false},
    {"deletes", put_deletes, false},
    {"a read", put_read, false},
    {"an MGET", put_mget, false},
    {"a drained list", put_drain, false},
    {"a read and copies of a set", put_report, false},
    {"a script that holds values", load_script_holding, false},
    {"a script that writes", put_writing_script, false},
    {"a script that inverts a string", put_inverting_script, false},
    {"a script that pops", put_popping_script, false},
    {"a JSON document", put_document, true},
    {"a JSON update or read", put_document_use, false},
    {"Bloom filter items", put_filter, false},
    {"deletes of sessions", put_cleanup, false},
    {"updates of sessions", put_session_updates, false},
    {"a script that deletes sessions", put_cleaning_script, false},
    {"a snapshot and deletes", put_snapshot, false},
};

const size_t load_kind_count = sizeof load_kinds / sizeof load_kinds[0];
