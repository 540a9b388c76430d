#include "etcd/state/view.h"

enum { WORK_OF_HISTORY = 16 }; /* for two searches */

static void seek_older(struct view *view, struct slice key, int64_t until)
{
    struct key_room room;
    items_seek(map_items(view->map, ETCD_HISTORY_DATABASE), history_key(key, until, &room),
               &view->older);
    view->older_key = slice_of(NULL, 0);
}

void view_begin(struct view *view, const struct keyspace *keyspace, struct span span,
                int64_t revision, struct slice after)
{
    const bool goes_on = after.size > 0;
    view->map = keyspace->map;
    view->span = span;
    view->revision = revision;
    view->is_old = revision < keyspace->revision;
    view->is_over = span_is_one_key(span) && goes_on;
    view->work = 0;
    if (span_is_one_key(span)) {
        return;
    }
    const struct elements *keys = &map_items(view->map, ETCD_KEYS_DATABASE)->elements;
    const struct slice first = goes_on ? after : span.key;
    struct element skipped;
    if (elements_find(keys, first, &view->newest) && goes_on) {
        (void)elements_next(keys, &view->newest, &skipped);
    }
    if (view->is_old) {
        seek_older(view, first, goes_on ? INT64_MAX : 0);
    }
}

/* Returns the next key that has older versions; empty: there is none. */
static struct slice peek_older(struct view *view)
{
    struct item room;
    if (view->older_key.size == 0) {
        const struct item *item =
            items_at(map_items(view->map, ETCD_HISTORY_DATABASE), &view->older, &room);
        if (item != NULL) {
            view->older_key = history_key_read(item->key, &view->older_room);
        }
    }
    return view->older_key;
}

/* `newest` is the key's item in KEYS, or NULL. */
static enum view_step find_version(const struct view *view, struct slice key,
                                   const struct item *newest, bool has_older, struct pair *ret_pair)
{
    if (newest != NULL && (int64_t)newest->facts.modify <= view->revision) {
        *ret_pair = pair_of(key, newest);
        return VIEW_PAIR;
    }
    if (has_older && pair_find_older(view->map, key, view->revision, ret_pair)) {
        return VIEW_PAIR;
    }
    *ret_pair = (struct pair){.key = key};
    return VIEW_ABSENT;
}

enum view_step view_next(struct view *view, struct pair *ret_pair)
{
    const struct items *keys = map_items(view->map, ETCD_KEYS_DATABASE);
    struct item room;
    view->work++;
    if (view->is_over) {
        return VIEW_END;
    }
    if (span_is_one_key(view->span)) {
        view->is_over = true;
        return find_version(view, view->span.key, items_get(keys, view->span.key, &room),
                            view->is_old, ret_pair);
    }
    const struct item *newest = items_at(keys, &view->newest, &room);
    const struct slice older = view->is_old ? peek_older(view) : slice_of(NULL, 0);
    if (newest == NULL && older.size == 0) {
        return VIEW_END;
    }
    const int order = newest == NULL ? 1 : older.size == 0 ? -1 : slice_compare(newest->key, older);
    const struct slice key = order <= 0 ? newest->key : older;
    if (!span_is_endless(view->span) && slice_compare(key, view->span.range_end) >= 0) {
        return VIEW_END;
    }
    struct element passed;
    if (order <= 0) {
        (void)elements_next(&keys->elements, &view->newest, &passed);
    }
    if (order >= 0) {
        seek_older(view, key, INT64_MAX);
        view->work += WORK_OF_HISTORY;
    }
    return find_version(view, key, order <= 0 ? newest : NULL, order >= 0, ret_pair);
}

uint64_t view_count_newest(const struct map *map, struct span span)
{
    const struct elements *keys = &map_items(map, ETCD_KEYS_DATABASE)->elements;
    struct elements_place place;
    const bool has_first = elements_find(keys, span.key, &place);
    if (span_is_one_key(span)) {
        return has_first;
    }
    const uint64_t first = elements_rank(keys, &place);
    if (span_is_endless(span)) {
        return elements_count(keys) - first;
    }
    (void)elements_find(keys, span.range_end, &place);
    const uint64_t end = elements_rank(keys, &place);
    return end > first ? end - first : 0;
}
