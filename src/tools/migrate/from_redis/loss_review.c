/* Finds and reports the losses of a migration from Redis. The functions print why they fail. */
#include "tools/migrate/from_redis/source.h"

#include "tools/migrate/from_redis/indexes.h"
#include "tools/migrate/from_redis/mirror.h"

enum { ALL_KINDS = LOSS_BIT(LOSS_KINDS) - 1 };

/* The losses of all links are in shard 0. */
bool source_accept_losses(struct source *source, bool resets)
{
    struct migration *migration = source->migration;
    for (size_t i = 0; i < source->count && source_is_followed_by(source, 0); i++) {
        const struct shard *shard = &source->shards[i];
        if (!shard->awaits_link &&
            !loss_list_accept(migration, &migration->target, shard->link.name, resets)) {
            return migrate_fail_at_target(migration);
        }
    }
    return true;
}

/* ---- finding ---- */

bool source_open_losses(struct source *source, struct loss_list *list)
{
    struct migration *migration = source->migration;
    return loss_list_open(list, migration, &migration->target, source->shards[0].link.name) ||
           migrate_fail_at_target(migration);
}

bool source_close_losses(struct source *source, struct loss_list *list, unsigned kinds,
                         bool is_complete)
{
    const bool reports_later =
        source->migration->mode != MIGRATE_FOLLOW && source->migration->mode != MIGRATE_ROLL_BACK;
    const bool is_stored =
        is_complete && (loss_list_store(list, kinds, reports_later ? &source->unstored : NULL) ||
                        migrate_fail_at(list->target));
    loss_list_done(list);
    return is_stored;
}

bool source_compare_definitions(struct source *source)
{
    struct loss_list list;
    const bool is_complete =
        source_open_losses(source, &list) && source_compare_indexes(source, &list.found) &&
        source_compare_functions(source, &list.found) && site_find_losses(source, &list.found);
    return source_close_losses(source, &list,
                               LOSS_BIT(LOSS_INDEX) | LOSS_BIT(LOSS_LIBRARY) |
                                   (source->is_kvapp ? LOSS_BIT(LOSS_TYPE) : 0),
                               is_complete);
}

/* ---- reporting ---- */

static bool collect(struct source *source, struct target *target, const char *link,
                    struct losses *all)
{
    const struct migration *migration = source->migration;
    /* --check has found these kinds again, without storing them. */
    const unsigned kinds = migration->mode != MIGRATE_CHECK ? ALL_KINDS
                           : migration->replaces            ? 0
                                                            : ALL_KINDS & ~LOSS_BIT(LOSS_USER);
    struct loss_list list;
    const bool is_read = loss_list_open(&list, migration, target, link);
    if (is_read) {
        all->accepted = list.found.accepted;
        loss_list_collect(&list, kinds, all);
        for (size_t i = 0; i < source->unstored.count; i++) {
            (void)losses_merge(all, &source->unstored.at[i]);
        }
        losses_done(&source->unstored);
        all->accepted = NULL;
    }
    loss_list_done(&list);
    return is_read || migrate_fail_at(target);
}

static bool collect_all(struct source *source, struct losses *all)
{
    bool is_read = true;
    for (size_t i = 0; i < source->count && is_read; i++) {
        is_read = collect(source, &source->migration->target, source->shards[i].link.name, all);
    }
    return is_read &&
           (!source->moves_etcd || collect(source, &source->migration->target, ETCD_LINK, all));
}

bool source_report_losses(struct source *source, size_t *ret_unaccepted_count)
{
    struct losses all = {0};
    const bool is_read = collect_all(source, &all);
    *ret_unaccepted_count = losses_count_unaccepted(&all);
    (void)losses_report(&all);
    losses_done(&all);
    return is_read;
}

/* ---- the cut-over ---- */

static bool fail_for_losses(void)
{
    return migrate_fail("the cluster lacks something that the source has. Fix each loss, or "
                        "accept it with --skip");
}

/* Once a shard accepts writes, its users and indexes may differ from the source's. */
bool source_require_whole(struct source *source)
{
    size_t count = 0;
    return source_accept_losses(source, false) &&
           (source->cut_over_shards != 0 ||
            (source_copy_users(source, true) && source_compare_definitions(source))) &&
           (source->cut_over_shards != 0 || source_recheck_keys(source)) &&
           source_report_losses(source, &count) && (count == 0 || fail_for_losses());
}

bool source_require_still_whole(struct source *source)
{
    struct losses all = {0};
    bool has_new_users = false;
    const bool is_read =
        (source->cut_over_shards != 0 ||
         (source_find_new_users(source, &has_new_users) &&
          (!has_new_users || (source_copy_users(source, true) && source_store_baseline(source))) &&
          source_compare_definitions(source))) &&
        collect_all(source, &all);
    const bool is_whole = losses_count_unaccepted(&all) == 0 || losses_report(&all);
    losses_done(&all);
    return is_read && (is_whole || fail_for_losses());
}

/* ---- functions ---- */

/* Compares the function libraries. */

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

static bool compare(struct source *source, struct shard *shard, struct target *target,
                    struct losses *losses)
{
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
    if (shard == source->shards) {
        add_differences(ours, theirs, "only", NULL, target, losses);
    }
    return true;
}

/* All shards get the libraries of the first primary. */
bool source_compare_functions(struct source *source, struct losses *losses)
{
    struct migration *migration = source->migration;
    bool is_compared = true;
    for (size_t i = 0; i < source->count && is_compared; i++) {
        is_compared = compare(source, &source->shards[i], &migration->target, losses);
    }
    for (size_t i = 1; i < migration->layout.count && is_compared; i++) {
        is_compared = compare(source, source->shards, migration_target(migration, i), losses);
    }
    return is_compared;
}
