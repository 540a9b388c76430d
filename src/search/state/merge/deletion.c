#include "search/state/merge/deletion.h"

#include "search/state/definitions/catalog.h"
#include "search/state/definitions/drop.h"
#include "store/commands/arguments.h"
#include "store/slots/records.h"
#include "store/slots/search_parts.h"
#include "store/users/selector.h"

void search_execute_deletion(struct store *store, struct reader arguments, struct reply *reply)
{
    const uint64_t wanted = deletion_of(slice_of(arguments.at, arguments.left)).version;
    const struct users_version version = shard_users_version(&store->map);
    if (wanted == 0 || wanted != version.complete || wanted != version.newest) {
        reply->status = KV_ERR_CONDITION;
        return;
    }
    if (store->room < PART_HEADER_SIZE) {
        reply->status = KV_ERR_REPLY_TOO_LARGE;
        return;
    }
    struct search_error error = {0};
    struct catalog_entry entry;
    struct schema *schema = catalog_require(&store->map, reader_sized(&arguments), &error, &entry)
                                ? schema_new(entry.definition, &error)
                                : NULL;
    if (schema == NULL || !catalog_may_use(store->user, schema, KEY_READ_WRITE, &error)) {
        reply_put_error(&store->page, error.text);
    } else if (drop_documents(store, schema, reply)) {
        (void)buf_extend(&store->page, PART_HEADER_SIZE);
        search_part_set_header(&(struct search_part){.slots = store->map.shard.slots},
                               &store->page);
    }
    schema_free(schema);
}
