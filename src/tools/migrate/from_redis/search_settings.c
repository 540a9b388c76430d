#include "tools/migrate/from_redis/search_settings.h"

#include <strings.h>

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
                         char ret_value[SEARCH_VALUE_SIZE])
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
    text_copy_printable(ret_value, SEARCH_VALUE_SIZE, value.text);
    return true;
}

/* The scorer became a setting in Redis 8.4. */
static bool check_scorer(struct source *source)
{
    char scorer[SEARCH_VALUE_SIZE];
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
    char value[SEARCH_VALUE_SIZE];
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

bool source_read_search_settings(struct source *source, struct search_settings *ret_settings)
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
