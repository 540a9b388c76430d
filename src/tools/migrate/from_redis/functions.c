/* Compares the function libraries. */
#include "tools/migrate/from_redis/source.h"

#include "tools/migrate/from_redis/mirror.h"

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

/* Adds the libraries that `other` lacks, and with `if_changed`, those that differ there. */
static void add_differences(struct response libraries, struct response other, const char *if_absent,
                            const char *if_changed, const struct target *target,
                            struct losses *losses)
{
    while (libraries.text.size > 0) {
        const struct response library = response_next(&libraries);
        const struct slice name = response_field(library, "library_name").text;
        const struct slice code = code_of(other, name);
        const char *problem = code.size == 0 ? if_absent : if_changed;
        if (problem != NULL && !slice_equal(code, response_field(library, "library_code").text)) {
            (void)losses_add(losses, LOSS_LIBRARY, name, "%s in %s", problem,
                             target_name(target).text);
        }
    }
}

static bool compare(struct source *source, struct shard *shard, struct losses *losses)
{
    struct target *target = source_target(source, shard);
    struct response theirs;
    struct response ours;
    if (!shard_call(shard, WORDS("FUNCTION", "LIST", "WITHCODE"), &theirs)) {
        return false;
    }
    /* With PSYNC, the libraries arrive even if they cannot be listed. */
    if (theirs.type != '*' && source->major_version >= 7 &&
        (source->uses_scan || mirror_token(shard->link.position) != NULL)) {
        (void)losses_add_unnamed(losses, LOSS_LIBRARY, "the source refuses FUNCTION LIST (%.*s)",
                                 SHOWN(theirs.text));
    }
    if (theirs.type != '*' || (source->migration->mode == MIGRATE_CHECK)) {
        return true;
    }
    /* `theirs` stays valid, because nothing else arrives on the shard's channel. */
    if (!target_demand(target, WORDS("FUNCTION", "LIST", "WITHCODE"), &ours)) {
        return migrate_fail_at(target);
    }
    add_differences(theirs, ours, "missing", "the code differs", target, losses);
    if (source->is_paired || shard == source->shards) {
        add_differences(ours, theirs, "only", NULL, target, losses);
    }
    return true;
}

/* A cluster without shards gets only the libraries of the first primary. */
bool source_compare_functions(struct source *source, struct losses *losses)
{
    bool is_compared = true;
    for (size_t i = 0; i < source->count && is_compared; i++) {
        is_compared = compare(source, &source->shards[i], losses);
    }
    return is_compared;
}
