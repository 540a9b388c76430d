#include "tools/migrate/from_redis/loss_review.h"

#include "tools/migrate/from_redis/indexes.h"
#include "tools/migrate/from_redis/site.h"

enum { ALL_KINDS = LOSS_BIT(LOSS_KINDS) - 1 };

bool source_accept_losses(struct source *source, bool resets)
{
    for (size_t i = 0; i < source->count; i++) {
        struct shard *shard = &source->shards[i];
        struct target *target = source_target(source, shard);
        if (!shard->is_cut_over &&
            !loss_list_accept(source->migration, target, shard->link.name, resets)) {
            return migrate_fail_at(target);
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
        struct shard *shard = &source->shards[i];
        is_read = collect(source, source_target(source, shard), shard->link.name, all);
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
           (source->cut_over_count > 0 ||
            (source_copy_users(source, true) && source_compare_definitions(source))) &&
           source_recheck_keys(source) && source_report_losses(source, &count) &&
           (count == 0 || fail_for_losses());
}

bool source_require_still_whole(struct source *source)
{
    struct losses all = {0};
    bool has_new_users = false;
    const bool is_read =
        (source->cut_over_count > 0 ||
         (source_find_new_users(source, &has_new_users) &&
          (!has_new_users || (source_copy_users(source, true) && source_store_baseline(source))) &&
          source_compare_definitions(source))) &&
        collect_all(source, &all);
    const bool is_whole = losses_count_unaccepted(&all) == 0 || losses_report(&all);
    losses_done(&all);
    return is_read && (is_whole || fail_for_losses());
}
