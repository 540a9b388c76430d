/* Brings the source's search indexes into the cluster. An index that kvapp does not support is a
 * loss, and does not stop the migration. */
#include "tools/migrate/from_redis/indexes.h"

#define UNSUPPORTED "ft.dictadd ft.dictdel"

/* Redis 8 replicates internal commands, whose names begin with an underscore. */
static struct slice public_name(struct slice name)
{
    return name.size > 0 && name.data[0] == '_' ? slice_after(name, 1) : name;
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

enum { SHARDS_LEVEL = 12 }; /* Shard 0 accepts index commands in a migration's transactions. */

static bool drops(const struct index_command *command)
{
    return slice_is_one_of(command->verb, "ft.dropindex ft._dropindexifx ft._dropifx");
}

bool index_copy_check(const struct index_command *command, uint64_t level, bool has_shards,
                      struct losses *losses)
{
    struct search_error error = {0};
    if (slice_is_one_of(command->verb, UNSUPPORTED)) {
        (void)losses_add(losses, LOSS_TYPE, slice_of_string("dictionary"),
                         "kvapp does not support the dictionaries of FT.SPELLCHECK");
        return false;
    }
    if (has_shards && level < SHARDS_LEVEL) {
        search_error_set(&error,
                         "it needs feature level %u. Run `kvapp client upgrade finish`, and start "
                         "again with --replace",
                         SHARDS_LEVEL);
    } else if (index_command_is_supported(command, &error)) {
        return true;
    }
    if (!drops(command)) {
        (void)losses_add(losses, LOSS_INDEX, index_command_index(command),
                         "%.*s %.*s is not copied: %s", SHOWN(command->verb), SHOWN(command->name),
                         error.text);
    }
    return false;
}

void index_copy_add_doubt(const struct index_command *command, struct losses *losses)
{
    if (slice_is_word(command->verb, "ft.create")) {
        (void)losses_add(losses, LOSS_COVERAGE, command->name,
                         "the source does not show whether it has SKIPINITIALSCAN, TEMPORARY, "
                         "PHONETIC or, before Redis 8.10, aliases. The copy has none of them");
    }
}

/* The cluster may have raised its level since the migration began. */
static uint64_t find_level(const struct loss_writer *writer, bool has_shards)
{
    uint64_t level = writer->migration->level;
    if (has_shards && level < SHARDS_LEVEL && applier_drain(writer->applier)) {
        (void)target_read_level(writer->applier->target, &level);
    }
    return level;
}

bool index_copy_add(struct loss_writer *writer, struct index_command command)
{
    struct applier *applier = writer->applier;
    const bool has_shards = applier->target->shard_count > 0;
    struct slice verb = public_name(command.verb);
    command.verb = verb;
    if (drops(&command)) {
        loss_writer_remove(writer, LOSS_INDEX, command.name);
        loss_writer_remove(writer, LOSS_COVERAGE, command.name);
    }
    if (!index_copy_check(&command, find_level(writer, has_shards), has_shards, &writer->losses)) {
        return false;
    }
    if (slice_is_word(verb, "ft.dropindex")) { /* The cluster may have refused the index. */
        verb = slice_of_string("FT._DROPINDEXIFX");
    }
    if (index_copy_finds_old(applier) && slice_is_word(verb, "ft.create")) {
        request_put_key(applier_add_in(applier, 0), WORDS("FT._DROPINDEXIFX"), command.name);
    }
    struct buf *out = applier_add_in(applier, 0);
    applier->work += APPLIER_COSTLY_WORK;
    request_begin(out, 2 + reader_count_sized(command.arguments));
    request_add(out, verb);
    request_add(out, command.name);
    while (command.arguments.left > 0) {
        request_add(out, reader_sized(&command.arguments));
    }
    return true;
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
