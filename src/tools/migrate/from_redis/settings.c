/* The settings that applications depend on. Each is copied only if the cluster still has its
 * default value, because the operator may have chosen another one on purpose. */
#include "tools/migrate/from_redis/source.h"

#include "tools/migrate/from_redis/feed.h"

#include <strings.h>

enum { VALUE_SIZE = 64 };

/* ---- search settings ---- */

/* The settings of a source's search module. Redis 8 has them in CONFIG GET, and RediSearch 2 only
 * in FT.CONFIG GET, under other names. These functions print why they fail. */

/* The values for the settings that kvapp has. One is empty if the cluster should keep its own. */
struct search_settings {
    char dialect[VALUE_SIZE];
    char timeout[VALUE_SIZE];
};

/* The settings that change what a query returns, and that kvapp cannot change. */
static const struct fixed_setting {
    const char *name;
    const char *old_name; /* in FT.CONFIG */
    const char *harmless; /* lowercase words: kvapp's value, and Redis's default */
    const char *in_kvapp;
} fixed_settings[] = {
    {"search-min-prefix", "MINPREFIX", "1 2", "accepts prefixes of any length"},
    {"search-min-stem-len", "MINSTEMLEN", "4", "stems words of 4 or more letters"},
    {"search-max-prefix-expansions", "MAXPREFIXEXPANSIONS", "200",
     "expands a pattern to all its terms, and fails above 200,000"},
    {"search-max-search-results", "MAXSEARCHRESULTS", "1000000 2147483648 unlimited",
     "has no such setting"},
    {"search-max-aggregate-results", "MAXAGGREGATERESULTS", "2147483648 unlimited",
     "has no such setting"},
    {"search-multi-text-slop", "MULTI_TEXT_SLOP", "100", "has no such setting"},
    {"search-bm25std-tanh-factor", "BM25STD_TANH_FACTOR", "4",
     "uses 4 unless a query has that option"},
    {"search-cursor-max-idle", "CURSOR_MAX_IDLE", "300000",
     "keeps an idle cursor for up to 5 minutes"},
    {"search-index-cursor-limit", "INDEX_CURSOR_LIMIT", "128", "allows 1,024 cursors per server"},
    {"search-ext-load", "EXTLOAD", "", "cannot load extensions"},
    {"search-friso-ini", "FRISOINI", "", "cannot load a Chinese dictionary"},
};

/* The value is empty if the source does not report it. */
static bool read_setting(struct source *source, const char *name, const char *old_name,
                         char ret_value[VALUE_SIZE])
{
    struct shard *shard = &source->shards[0];
    struct response reply = {0};
    if (!shard_call(shard, WORDS("CONFIG", "GET", name), &reply)) {
        return false;
    }
    struct response value = response_field(reply, name);
    if (value.type == 0 && !source->is_kvapp) {
        if (!shard_call(shard, WORDS("FT.CONFIG", "GET", old_name), &reply)) {
            return false;
        }
        value = response_field(response_next(&reply), old_name);
    }
    text_copy_printable(ret_value, VALUE_SIZE, value.text);
    return true;
}

/* The scorer became a setting in Redis 8.4. */
static bool check_scorer(struct source *source)
{
    char scorer[VALUE_SIZE];
    if (!read_setting(source, "search-default-scorer", "DEFAULT_SCORER", scorer)) {
        return false;
    }
    const char *theirs = scorer[0] != '\0' ? scorer : source->major_version < 8 ? "TFIDF" : NULL;
    if (theirs != NULL && strcasecmp(theirs, "BM25STD") != 0) {
        migrate_say("Warning: the default scorer of searches is %s at the source, but BM25STD in "
                    "the cluster, so scores and the order of results change. Add SCORER %s to the "
                    "queries that rely on it.",
                    theirs, theirs);
    }
    return true;
}

static bool check_fixed_settings(struct source *source)
{
    char value[VALUE_SIZE];
    for (size_t i = 0; i < sizeof fixed_settings / sizeof fixed_settings[0]; i++) {
        const struct fixed_setting *setting = &fixed_settings[i];
        if (!read_setting(source, setting->name, setting->old_name, value)) {
            return false;
        }
        if (value[0] != '\0' && !slice_is_one_of(slice_of_string(value), setting->harmless)) {
            migrate_say("Warning: %s (%s) is %s at the source, but kvapp %s.", setting->name,
                        setting->old_name, value, setting->in_kvapp);
        }
    }
    migrate_say("Note: a search in kvapp expands a prefix of any length to all its terms. At "
                "search-timeout it fails, instead of returning partial results (ON_TIMEOUT).");
    return check_scorer(source);
}

static bool warn_if_hidden(struct source *source)
{
    struct response reply = {0};
    if (!shard_call(&source->shards[0], WORDS("FT._LIST"), &reply)) {
        return false;
    }
    if (reply.type == '*') {
        migrate_say("Warning: the source's search settings cannot be read, so they are not copied. "
                    "Queries may return other results unless the cluster's search-default-dialect "
                    "and search-timeout match them.");
    }
    return true;
}

/* Also warns of each setting that affects queries, and that kvapp lacks. */
static bool source_read_search_settings(struct source *source, struct search_settings *ret_settings)
{
    struct search_settings settings = {0};
    if (!read_setting(source, "search-default-dialect", "DEFAULT_DIALECT", settings.dialect) ||
        !read_setting(source, "search-timeout", "TIMEOUT", settings.timeout)) {
        return false;
    }
    const bool are_readable = settings.dialect[0] != '\0' || settings.timeout[0] != '\0';
    if (!source->is_kvapp &&
        !(are_readable ? check_fixed_settings(source) : warn_if_hidden(source))) {
        return false;
    }
    /* Redis's default only truncates results. Here it would make these queries fail. */
    if (!source->is_kvapp && strcmp(settings.timeout, "500") == 0) {
        settings.timeout[0] = '\0';
    }
    *ret_settings = settings;
    return true;
}

/* ---- comparing ---- */

/* INFO has the policy even if CONFIG is forbidden. A value that cannot be read has the type 0. */
static struct response policy_in(struct response info, const char *name)
{
    (void)name; /* INFO spells it with an underscore. */
    const struct slice policy = info_field(info.text, "maxmemory_policy");
    return (struct response){.type = policy.size > 0 ? '$' : 0, .text = policy};
}

static bool is_same(const char *cluster, const char *source)
{
    return strcmp(cluster, source) == 0;
}

/* Additional events harm no application. */
static bool has_events(const char *cluster, const char *source)
{
    const char *implied = strchr(cluster, 'A') != NULL ? "g$lshzxetd" : "";
    while (*source != '\0' && (strchr(cluster, *source) || strchr(implied, *source))) {
        source++;
    }
    return *source == '\0';
}

struct compared_setting {
    const char *name;
    const char *initial;
    const char *const *request;
    struct response (*value_in)(struct response reply, const char *name);
    bool (*is_met)(const char *cluster, const char *source);
};

/* Copies the source's value, or says how the cluster differs from it. */
static bool reconcile(struct source *source, const struct compared_setting *setting,
                      const char *theirs, bool copies)
{
    struct response reply;
    char ours[VALUE_SIZE];
    if (!target_call(&source->migration->target, setting->request, &reply)) {
        return migrate_fail_at_target(source->migration);
    }
    text_copy(ours, sizeof ours, setting->value_in(reply, setting->name).text);
    if (setting->value_in(reply, setting->name).type != '$' || setting->is_met(ours, theirs)) {
        return true;
    }
    const bool is_initial = strcmp(ours, setting->initial) == 0;
    if (is_initial && !copies) {
        migrate_say("The cut-over will send the cluster: CONFIG SET %s %s", setting->name, theirs);
    } else if (is_initial &&
               target_call(&source->migration->target,
                           WORDS("CONFIG", "SET", setting->name, theirs), &reply) &&
               reply.type == '+') {
        migrate_say("Set %s to %s, as at the source", setting->name, theirs);
    } else {
        migrate_say("Warning: %s is \"%s\" at the source, but \"%s\" in the cluster. If your "
                    "applications rely on it, send the cluster: CONFIG SET %s %s",
                    setting->name, theirs, ours, setting->name, theirs);
    }
    return true;
}

static bool compare(struct source *source, const struct compared_setting *setting, bool copies)
{
    struct response reply;
    char theirs[VALUE_SIZE];
    if (!shard_call(&source->shards[0], setting->request, &reply)) {
        return false;
    }
    if (setting->value_in(reply, setting->name).type != '$') {
        return true;
    }
    text_copy(theirs, sizeof theirs, setting->value_in(reply, setting->name).text);
    return reconcile(source, setting, theirs, copies);
}

/* Libraries that see 8.4 use field TTLs, which a source before Redis 7.4 could not replicate for a
 * rollback. A kvapp that does not know the setting behaves as 7.0, whatever version it reports. */
static bool compare_compatibility(struct source *source, bool copies)
{
    const struct compared_setting setting = {"redis-compatibility", "8.4",
                                             WORDS("CONFIG", "GET", "redis-compatibility"),
                                             response_field, is_same};
    bool is_redis_8 =
        source->major_version > 7 || (source->major_version == 7 && source->minor_version >= 4);
    struct response reply;
    if (source->is_kvapp && !shard_call(&source->shards[0], setting.request, &reply)) {
        return false;
    }
    if (source->is_kvapp && reply.type == '-') {
        return true;
    }
    if (source->is_kvapp) {
        is_redis_8 = slice_is_word(response_field(reply, setting.name).text, "8.4");
    }
    return reconcile(source, &setting, is_redis_8 ? "8.4" : "7.0", copies);
}

static bool compare_search(struct source *source, bool copies)
{
    const struct compared_setting dialect = {"search-default-dialect", "1",
                                             WORDS("CONFIG", "GET", "search-default-dialect"),
                                             response_field, is_same};
    const struct compared_setting timeout = {"search-timeout", "5000",
                                             WORDS("CONFIG", "GET", "search-timeout"),
                                             response_field, is_same};
    struct search_settings theirs = {0};
    return source_read_search_settings(source, &theirs) &&
           (theirs.dialect[0] == '\0' || reconcile(source, &dialect, theirs.dialect, copies)) &&
           (theirs.timeout[0] == '\0' || reconcile(source, &timeout, theirs.timeout, copies));
}

/* Applications may rely on a document that they have emptied. Only kvapp has a setting for that. */
static bool compare_empty_documents(struct source *source, bool copies)
{
    const struct compared_setting setting = {"json-empty-documents", "delete",
                                             WORDS("CONFIG", "GET", "json-empty-documents"),
                                             response_field, is_same};
    bool keeps = false;
    return source->is_kvapp ? compare(source, &setting, copies)
                            : shard_keeps_empty_documents(&source->shards[0], &keeps) &&
                                  (!keeps || reconcile(source, &setting, "keep", copies));
}

static bool check_filter_defaults(struct source *source)
{
    struct shard *shard = &source->shards[0];
    struct bloom_defaults defaults = {0};
    struct response reply = {0};
    if (!shard_call(shard, WORDS("COMMAND", "INFO", "BF.ADD"), &reply)) {
        return false;
    }
    const bool has_filters = response_next(&reply).number > 0;
    if (!bloom_defaults_read(&shard->channel, &defaults)) {
        return shard_fail(shard);
    }
    bloom_defaults_warn(&defaults);
    if (has_filters && !defaults.are_known) {
        migrate_say("Warning: the source's defaults for Bloom filters cannot be read. kvapp "
                    "creates filters with an error rate of 0.01 and a capacity of 100, unless the "
                    "command has these parameters.");
    }
    return true;
}

static bool read_pins(struct response reply, struct pins *ret_pins)
{
    return reply.type == '*' && pins_decode(response_next(&reply).text, ret_pins);
}

/* Sends KV.PIN with these rules. */
static bool add_pins(struct target *target, const struct pin_rules *rules)
{
    struct buf words = {0};
    struct response reply;
    struct reader reader = pin_rules_reader(rules);
    size_t count = 1;
    for (struct pin_rule rule; pin_rules_next(&reader, &rule); count += 2) {
        request_add(&words, slice_of_string(pin_kind_names[rule.kind]));
        request_add(&words, rule.prefix);
    }
    request_begin(&target->channel.out, count);
    request_add(&target->channel.out, slice_of_string("KV.PIN"));
    buf_append_slice(&target->channel.out, buf_slice(&words));
    buf_done(&words);
    return channel_read(&target->channel, &reply) && reply.type == ':';
}

/* Applications rely on the source's rules. A cluster without shards can take any at any time, but
 * one with shards would have to move keys. A side that refuses KV.PINS is not compared. */
static bool compare_pins(struct source *source, bool copies)
{
    struct target *target = &source->migration->target;
    struct response reply;
    struct pins theirs;
    struct pins ours;
    if (!shard_call(&source->shards[0], WORDS("KV.PINS"), &reply)) {
        return false;
    }
    if (!read_pins(reply, &theirs) || theirs.rules.size == 0) {
        return true;
    }
    if (!target_call(target, WORDS("KV.PINS"), &reply)) {
        return migrate_fail_at(target);
    }
    if (!read_pins(reply, &ours) || slice_equal(slice_of(ours.rules.bytes, ours.rules.size),
                                                slice_of(theirs.rules.bytes, theirs.rules.size))) {
        return true;
    }
    (void)response_next(&reply);
    const bool may_copy = response_next(&reply).number <= 1 && ours.rules.size == 0;
    if (may_copy && copies && add_pins(target, &theirs.rules)) {
        migrate_say("Copied the source's prefix rules.");
    } else if (!may_copy || copies) {
        migrate_say("Warning: the source has other prefix rules than the cluster. `kvapp client "
                    "shard pins` shows them, and changes those of prefixes without keys.");
    }
    return true;
}

static bool compare_all(struct source *source, bool copies)
{
    const struct compared_setting policy = {"maxmemory-policy", "noeviction",
                                            WORDS("INFO", "memory"), policy_in, is_same};
    const struct compared_setting events = {"notify-keyspace-events", "",
                                            WORDS("CONFIG", "GET", "notify-keyspace-events"),
                                            response_field, has_events};
    return compare(source, &policy, copies) && compare(source, &events, copies) &&
           compare_search(source, copies) && compare_compatibility(source, copies) &&
           compare_empty_documents(source, copies) &&
           (source->is_kvapp ? compare_pins(source, copies) : check_filter_defaults(source));
}

bool source_compare_settings(struct source *source)
{
    return compare_all(source, false);
}

bool source_copy_settings(struct source *source)
{
    return compare_all(source, true);
}
