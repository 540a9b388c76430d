#include "tools/undo/mistake.h"

#include "base/glob.h"
#include "etcd/state/calls.h"
#include "store/slots/records.h"
#include "tools/undo/moved_keys.h"
#include "tools/undo/selection.h"

bool mistake_spans(const struct mistake *mistake, const struct entry *entry, uint64_t first_index)
{
    return mistake->first <= mistake->last && mistake->first <= entry->index &&
           first_index <= mistake->last && mistake->since_ms <= entry->time_ms &&
           entry->time_ms <= mistake->until_ms;
}

bool mistake_has_write(const struct mistake *mistake, const struct logged_write *write,
                       uint64_t first_index)
{
    if (mistake->is_search && mistake->selection != NULL) {
        return selection_takes(mistake->selection, write, first_index);
    }
    return mistake_spans(mistake, write->entry, first_index) &&
           (!mistake->is_search || logged_write_matches(write, &mistake->filter));
}

bool mistake_ignores(const struct command *command)
{
    return command_is_call(command->operation) &&
           (command->number == ETCD_CALL_END_LEASES || command->number == SHARD_NUMBER);
}

/* The change stream describes writes, so it is never restored. */
bool mistake_has_key(const struct mistake *mistake, const struct map *map, struct key_name key)
{
    const struct write_filter *filter = &mistake->filter;
    if ((mistake->databases >> key.database & 1) == 0 || key_is_foreign(map, key)) {
        return false;
    }
    if (key.database == USERS_DATABASE || key.database == LIBRARIES_DATABASE) {
        return glob_fits(key.database == USERS_DATABASE ? mistake->users : mistake->functions,
                         key.name);
    }
    return (filter->key.data == NULL || slice_equal(filter->key, key.name)) &&
           (filter->pattern == NULL || glob_fits(filter->pattern, key.name)) &&
           slice_has_prefix(key.name, mistake->etcd_prefix) &&
           !changes_is_stream(map, key.database, key.name);
}
