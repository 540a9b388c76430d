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
                       const char *if_changed)
{
    uint64_t count = 0;
    while (libraries.text.size > 0) {
        const struct response library = response_next(&libraries);
        const struct slice name = response_field(library, "library_name").text;
        const struct slice code = code_of(other, name);
        const char *problem = code.size == 0 ? if_absent : if_changed;
        if (problem != NULL && !slice_equal(code, response_field(library, "library_code").text)) {
            migrate_say("The library %.*s: %s", SHOWN(name), problem);
            count++;
        }
    }
    return count;
}

bool source_compare_functions(struct source *source, uint64_t *ret_different_count)
{
    struct response theirs;
    struct response ours;
    *ret_different_count = 0;
    if (!shard_call(&source->shards[0], WORDS("FUNCTION", "LIST", "WITHCODE"), &theirs)) {
        return false;
    }
    if (theirs.type != '*') {
        if (source->major_version >= 7) {
            migrate_say("Warning: functions are not compared: %.*s", SHOWN(theirs.text));
        }
        return true;
    }
    /* `theirs` stays valid, because nothing else arrives on the shard's channel. */
    if (!target_demand(&source->migration->target, WORDS("FUNCTION", "LIST", "WITHCODE"), &ours)) {
        return migrate_fail_at_target(source->migration);
    }
    *ret_different_count = report(theirs, ours, "missing in the cluster", "the code differs") +
                           report(ours, theirs, "only in the cluster", NULL);
    return true;
}
