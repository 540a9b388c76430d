/* Compares the function libraries for --verify. */
#include "tools/migrate/redis/source.h"

/* Returns the code of the named library, or an empty slice if there is no such library. */
static struct slice code_of(struct response libraries, struct slice name)
{
    while (libraries.text.size > 0) {
        const struct response library = response_next(&libraries);
        if (slice_equal(response_field(library, "library_name").text, name)) {
            return response_field(library, "library_code").text;
        }
    }
    return slice_of(NULL, 0);
}

/* Reports the libraries that `other` lacks, and with `if_changed`, those that differ there. */
static uint64_t report(struct response libraries, struct response other, const char *if_absent,
                       const char *if_changed, const char *place)
{
    uint64_t count = 0;
    while (libraries.text.size > 0) {
        const struct response library = response_next(&libraries);
        const struct slice name = response_field(library, "library_name").text;
        const struct slice code = code_of(other, name);
        const char *problem = code.size == 0 ? if_absent : if_changed;
        if (problem != NULL && !slice_equal(code, response_field(library, "library_code").text)) {
            migrate_say("The library %.*s%s: %s", SHOWN(name), place, problem);
            count++;
        }
    }
    return count;
}

static bool compare(struct source *source, struct shard *shard, uint64_t *different_count)
{
    struct target *target = source_target(source, shard);
    struct response theirs;
    struct response ours;
    char place[32] = "";
    if (!shard_call(shard, WORDS("FUNCTION", "LIST", "WITHCODE"), &theirs)) {
        return false;
    }
    if (theirs.type != '*') {
        if (source->major_version >= 7) {
            migrate_say("Warning: functions are not compared: %.*s", SHOWN(theirs.text));
        }
        return true;
    }
    /* `theirs` stays valid, because nothing else arrives on the shard's channel. */
    if (!target_demand(target, WORDS("FUNCTION", "LIST", "WITHCODE"), &ours)) {
        return migrate_fail_at(target);
    }
    if (source->is_paired) {
        (void)snprintf(place, sizeof place, " of %s", target_name(target).text);
    }
    *different_count += report(theirs, ours, "missing in the cluster", "the code differs", place) +
                        report(ours, theirs, "only in the cluster", NULL, place);
    return true;
}

bool source_compare_functions(struct source *source, uint64_t *ret_different_count)
{
    bool is_compared = true;
    *ret_different_count = 0;
    for (size_t i = 0; i < source_target_count(source) && is_compared; i++) {
        is_compared = compare(source, &source->shards[i], ret_different_count);
    }
    return is_compared;
}
