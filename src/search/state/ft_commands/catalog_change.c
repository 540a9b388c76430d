#include "search/state/ft_commands/catalog_change.h"

#include "base/amounts.h"
#include "search/state/definitions/schema.h"
#include "store/slots/shared_items.h"

bool change_begin(struct catalog_change *change, struct store *store, struct reader *arguments,
                  uint64_t byte_work)
{
    note_work(store, least(arguments->left, DEFINITION_SIZE_MAX) * byte_work);
    if (store->map.database_count > INDEXES_DATABASE) {
        note_work(store, items_count(&store->map.databases[INDEXES_DATABASE].items) * WORK_NAME);
    }
    *change = (struct catalog_change){
        .store = store, .byte_work = byte_work, .name = reader_sized(arguments)};
    return map_selected(&store->map) == 0 ||
           search_fail(&change->error, "Cannot create index on db != 0, or change one: indexes "
                                       "cover only database 0");
}

void change_end(struct catalog_change *change)
{
    if (search_has_failed(&change->error)) {
        reply_put_error(&change->store->page, change->error.text);
    } else {
        reply_put_ok(&change->store->page);
    }
    schema_free(change->schema);
    shared_items_update_version(&change->store->map);
}

bool change_use_schema(struct catalog_change *change, struct schema *schema, unsigned use)
{
    schema_free(change->schema);
    change->schema = schema;
    return schema != NULL && catalog_may_use(change->store->user, schema, use, &change->error);
}

bool change_open_index(struct catalog_change *change, struct slice name, unsigned use)
{
    struct catalog_entry entry;
    if (!catalog_require(&change->store->map, name, &change->error, &entry)) {
        return false;
    }
    note_work(change->store, entry.definition.size * change->byte_work);
    if (!change_use_schema(change, schema_new(entry.definition, &change->error), use)) {
        return false;
    }
    change->index = arena_copy(&change->schema->arena, entry.name);
    return true;
}
