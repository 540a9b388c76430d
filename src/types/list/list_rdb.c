/* Dumps lists in Redis's format, and loads them with KV.LOAD. */
#include "base/pause.h"
#include "types/dump/dump.h"
#include "types/list/list_commands.h"
#include "types/list/list_kind.h"
#include "types/rdb/write.h"

enum {
    LIST_NODE_MAX = 8192, /* bytes of each part of a list */
    LIST_NODE_SPARE = 8,  /* Redis overestimates the size of an element by this much. */
};

uint8_t list_rdb_type(const struct item *item, uint64_t time_ms)
{
    (void)item;
    (void)time_ms;
    return RDB_LIST_LISTPACKS;
}

const char *list_encoding(const struct item *item, uint8_t rdb_type)
{
    (void)item;
    (void)rdb_type;
    return "quicklist";
}

/* A list consists of listpacks, each of which has some 8 KiB. A large element stands alone. */
static void dump_list(const struct collection *list, struct buf *out)
{
    enum { CONTAINER_PLAIN = 1, CONTAINER_LISTPACK = 2 };
    struct elements_place place;
    struct element element;
    struct buf listpack = {0};
    struct buf nodes = {0};
    size_t in_node = 0;
    uint64_t node_count = 0;
    listpack_begin(&listpack);
    elements_seek(&list->elements, 0, &place);
    for (bool is_end = false; !is_end;) {
        pause_point(DUMP_ELEMENT_WORK);
        is_end = !elements_next(&list->elements, &place, &element);
        if (in_node > 0 &&
            (is_end || element.is_large ||
             listpack.size + element.key.size + 1 + LIST_NODE_SPARE > LIST_NODE_MAX)) {
            rdb_put_length(&nodes, CONTAINER_LISTPACK);
            dump_listpack(&listpack, in_node, &nodes);
            listpack_begin(&listpack);
            node_count++;
            in_node = 0;
        }
        if (!is_end && element.is_large) {
            rdb_put_length(&nodes, CONTAINER_PLAIN);
            dump_element(list_element_value(&element), &nodes);
            node_count++;
        } else if (!is_end) {
            listpack_put(&listpack, element.key);
            in_node++;
        }
    }
    rdb_put_length(out, node_count);
    buf_append_slice(out, buf_slice(&nodes));
    buf_done(&listpack);
    buf_done(&nodes);
}

void list_dump(const struct item *item, uint64_t time_ms, uint8_t rdb_type, struct buf *out)
{
    const struct collection list = collection_of_item(item, time_ms);
    (void)rdb_type;
    dump_list(&list, out);
}

/* ---- KV.LOAD ---- */

static void add_elements(struct store *store, struct collection *list, struct reader *strings)
{
    push_arguments(store, list, RIGHT, strings);
}

bool list_load(struct store *store, struct load *load)
{
    return load_collection(store, load, add_elements);
}
