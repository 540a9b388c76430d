#include "tools/migrate/redis/index_copy.h"

#include "base/feature_level.h"

#define UNSUPPORTED "ft.dictadd ft.dictdel"

/* Redis 8 replicates internal commands, whose names begin with an underscore. */
static struct slice public_name(struct slice name)
{
    return name.size > 0 && name.data[0] == '_' ? slice_of(name.data + 1, name.size - 1) : name;
}

bool index_copy_takes(struct slice name)
{
    name = public_name(name);
    return slice_starts_with_word(name, "ft.") &&
           slice_is_one_of(name,
                           "ft.create ft._createifnx ft.alter ft._alterifnx ft.dropindex "
                           "ft._dropindexifx ft._dropifx ft.aliasadd ft._aliasaddifnx "
                           "ft.aliasupdate ft.aliasdel ft._aliasdelifx ft.synupdate " UNSUPPORTED);
}

/* The cluster refuses other invalid commands one by one, but these would fail the transaction. */
static bool may_send(const struct migration *migration, bool has_shards,
                     const struct index_command *command, struct search_error *error)
{
    if (has_shards) {
        return search_fail(error, "with shards, you must create indexes in kvapp yourself");
    }
    if (slice_is_one_of(command->verb, UNSUPPORTED)) {
        return search_fail(error, "kvapp does not support dictionaries");
    }
    const unsigned level = index_command_level(command);
    if (migration->level < level) {
        return search_fail(error, "%s feature level %u",
                           level == LEVEL_SEARCH ? "search indexes need" : "it needs", level);
    }
    return !index_command_is_synonyms(command) || index_command_is_supported(command, error);
}

void index_copy_add(struct applier *applier, const struct migration *migration, bool has_shards,
                    struct index_command command)
{
    struct search_error error = {0};
    struct slice verb = public_name(command.verb);
    command.verb = verb;
    if (!may_send(migration, has_shards, &command, &error)) {
        migrate_say("Warning: skipped %.*s %.*s: %s", SHOWN(verb), SHOWN(command.name), error.text);
        return;
    }
    if (slice_is_word(verb, "ft.dropindex")) { /* The cluster may have refused the index. */
        verb = slice_of_string("FT._DROPINDEXIFX");
    }
    struct buf *out = applier_add_in(applier, 0);
    applier->work += APPLIER_COSTLY_WORK;
    request_begin(out, 2 + reader_count_sized(command.arguments));
    request_add(out, verb);
    request_add(out, command.name);
    while (command.arguments.left > 0) {
        request_add(out, reader_sized(&command.arguments));
    }
}

static bool has_command(struct slice list, const struct index_command *command)
{
    struct index_command found;
    return index_list_find(list, command, &found) && slice_equal(found.words, command->words);
}

void index_copy_list_changes(struct slice before, struct slice after, struct buf *changes)
{
    struct index_command command;
    for (struct slice rest = before; index_list_next(&rest, &command);) {
        struct index_command next;
        const bool is_replaced =
            index_command_is_synonyms(&command) && index_list_find(after, &command, &next);
        if (!is_replaced && !has_command(after, &command)) {
            index_list_add_removal(changes, index_command_kind(&command), command.name);
        }
    }
    const bool has_removals = changes->size > 0; /* Aliases and synonyms go with their index. */
    while (index_list_next(&after, &command)) {
        if (!has_command(before, &command) ||
            (has_removals && index_command_kind(&command) != CATALOG_INDEX)) {
            buf_put_sized(changes, command.words);
        }
    }
}
