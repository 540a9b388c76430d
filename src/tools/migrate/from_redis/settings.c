/* The settings that applications depend on. Each is copied only if the cluster still has its
 * default value, because the operator may have chosen another one on purpose. */
#include "tools/migrate/from_redis/source.h"

#include "tools/migrate/from_redis/bloom_defaults.h"
#include "tools/migrate/from_redis/search_settings.h"
#include "tools/migrate/from_redis/source_modules.h"

enum { VALUE_SIZE = 64 };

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
           (source->is_kvapp || check_filter_defaults(source));
}

bool source_compare_settings(struct source *source)
{
    return compare_all(source, false);
}

bool source_copy_settings(struct source *source)
{
    return compare_all(source, true);
}
