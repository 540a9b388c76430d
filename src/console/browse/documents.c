/*
 * JSON documents. A response has one value of a document: a page of a container's children, or a
 * range of a scalar's bytes. Its cost does not depend on the size of the document.
 *
 * Each value has a path, with which the page asks for it. That is its JSONPath, except that a long
 * name would not fit into a URL. The path then has the member's index, and is called *positional*.
 */
#include "base/amounts.h"
#include "base/json.h"
#include "console/browse/query.h"
#include "types/json/packed.h"
#include "types/json/path.h"
#include "types/json/printer.h"

#include <inttypes.h>

enum {
    NAMED_PATH_SIZE_MAX = SHORT_KEY_SIZE_MAX, /* A longer path continues with indexes. */
    SUMMARY_SIZE_MAX = 200,                   /* of a container's text */
    PAGE_WORK_MAX = 2 * 1000 * 1000,          /* about a millisecond */
};

struct node {
    const uint8_t *value;
    size_t path_size; /* Its path is the beginning of explorer.path. */
    bool is_positional;
};

struct explorer {
    struct query *query;
    struct document document;
    struct buf path; /* of the node that was entered last */
    struct buf text; /* scratch space */
};

/* ---- paths ---- */

/* Whether every implementation of JSONPath accepts the name after a dot. */
static bool is_identifier(struct slice name)
{
    for (size_t i = 0; i < name.size; i++) {
        const bool is_letter = (uint8_t)((name.data[i] | 0x20) - 'a') < 26 || name.data[i] == '_';
        if (!is_letter && (i == 0 || (uint8_t)(name.data[i] - '0') >= 10)) {
            return false;
        }
    }
    return name.size > 0;
}

static struct node enter_by_name(struct explorer *explorer, struct node parent,
                                 const struct child *member)
{
    struct buf *path = &explorer->path;
    path->size = parent.path_size;
    if (is_identifier(packed_content(member->name))) {
        buf_put_u8(path, '.');
        buf_append_slice(path, packed_content(member->name));
    } else {
        buf_put_u8(path, '[');
        (void)print_json(&explorer->document, member->name, SIZE_MAX, path);
        buf_put_u8(path, ']');
    }
    return (struct node){member->value, path->size, parent.is_positional};
}

/* Enters a member by its name if the path has room for it, and any other child by its index. */
static struct node enter(struct explorer *explorer, struct node parent, const struct child *child,
                         uint64_t index)
{
    struct buf *path = &explorer->path;
    if (child->name != NULL && packed_size(child->name) <= NAMED_PATH_SIZE_MAX) {
        const struct node node = enter_by_name(explorer, parent, child);
        if (node.path_size <= NAMED_PATH_SIZE_MAX) {
            return node;
        }
    }
    path->size = parent.path_size;
    buf_print(path, "[%" PRIu64 "]", index);
    return (struct node){child->value, path->size, parent.is_positional || child->name != NULL};
}

/* Applies a name or an index to a node. The result has no value if there is no such child. */
static struct node select_child(struct explorer *explorer, struct node parent,
                                const struct path *path, const struct path_node *selector)
{
    struct document *document = &explorer->document;
    const struct node none = {0};
    struct child child;
    if (selector->kind == PATH_NAME) {
        const struct slice name = packed_content(path->values.data + selector->value);
        const bool exists = packed_type(parent.value) == IS_OBJECT &&
                            object_find(document, parent.value, name, &child);
        return exists ? enter_by_name(explorer, parent, &child) : none;
    }
    const int64_t length =
        packed_is_container(parent.value) ? (int64_t)container_length(document, parent.value) : 0;
    const int64_t index = selector->start < 0 ? selector->start + length : selector->start;
    if (index < 0 || index >= length) {
        return none;
    }
    struct children children;
    children_begin(&children, document, parent.value, (uint64_t)index);
    CHECK(children_next(&children, &child));
    return enter(explorer, parent, &child, (uint64_t)index);
}

/* Finds the value that the parameter `path` names. If there is none, fails the query. */
static struct node find_node(struct explorer *explorer)
{
    struct query *query = explorer->query;
    const struct slice text = query_text(query, PARAMETER_PATH);
    struct node node = {.value = document_root(&explorer->document), .path_size = 1};
    struct path path = {0};
    buf_put_u8(&explorer->path, '$');
    if (text.size > 0 && (!path_parse(&path, text) || !path.is_single)) {
        reply_fail(query, 400, "path must consist of names and indexes, such as $.items[0].name");
        path_done(&path);
        return (struct node){0};
    }
    for (uint32_t at = path.first; at != 0 && node.value != NULL; at = path_node(&path, at)->next) {
        node = select_child(explorer, node, &path, path_node(&path, path_node(&path, at)->child));
    }
    if (node.value == NULL) {
        reply_fail(query, 404, "this path does not exist");
    }
    path_done(&path);
    return node;
}

/* ---- values ---- */

static void put_facts(struct explorer *explorer, struct node node)
{
    struct buf *out = &explorer->query->out;
    reply_put_escaped(out, "path", slice_of(explorer->path.data, node.path_size));
    if (node.is_positional) {
        json_put_bool(out, "positional", true);
    }
    json_put_text(out, "kind", packed_type_name(node.value));
    if (packed_is_container(node.value)) {
        json_put_number(out, "children", container_length(&explorer->document, node.value));
    }
}

/* Returns a string's content, or the text of another scalar. Numbers stay text, because browsers
 * would round them. The result is valid until explorer->text changes. */
static struct string_value content_of(struct explorer *explorer, const uint8_t *scalar)
{
    if (packed_type(scalar) == IS_STRING) {
        return string_value_of_bytes(packed_content(scalar));
    }
    buf_clear(&explorer->text);
    (void)print_json(&explorer->document, scalar, SIZE_MAX, &explorer->text);
    return string_value_of_bytes(buf_slice(&explorer->text));
}

static void put_summary(struct explorer *explorer, const uint8_t *container)
{
    struct buf *out = &explorer->query->out;
    struct buf *text = &explorer->text;
    buf_clear(text);
    if (!print_json(&explorer->document, container, SUMMARY_SIZE_MAX, text)) {
        json_put_bool(out, "truncated", true);
    }
    explorer->document.work += text->size;
    reply_put_escaped(out, "summary", slice_of(text->data, least(text->size, SUMMARY_SIZE_MAX)));
}

static void put_child(struct explorer *explorer, struct node parent, const struct child *child,
                      uint64_t index)
{
    struct buf *out = &explorer->query->out;
    json_next_object(out);
    json_put_number(out, "item", index);
    put_facts(explorer, enter(explorer, parent, child, index));
    if (child->name != NULL) {
        reply_put_preview(out, "name", string_value_of_bytes(packed_content(child->name)));
    }
    if (packed_is_container(child->value)) {
        put_summary(explorer, child->value);
    } else {
        reply_put_preview(out, "value", content_of(explorer, child->value));
    }
    buf_put_u8(out, '}');
}

static void put_children(struct explorer *explorer, struct node parent)
{
    struct query *query = explorer->query;
    struct document *document = &explorer->document;
    const uint64_t length = container_length(document, parent.value);
    uint64_t index;
    if (!reply_needs_number(query, PARAMETER_FROM, 0, &index)) {
        return;
    }
    index = least(index, length);
    struct children children;
    struct child child;
    children_begin(&children, document, parent.value, index);
    document->work = 0;
    json_begin_array(&query->out, "items");
    for (size_t count = 0; reply_has_room(query, count) && document->work < PAGE_WORK_MAX &&
                           children_next(&children, &child);
         count++, index++) {
        put_child(explorer, parent, &child, index);
    }
    buf_put_u8(&query->out, ']');
    if (index < length) {
        reply_put_next(&query->out, index);
    }
}

enum route_step route_document(struct query *query)
{
    struct item room;
    const struct item *item = values_find(query, &room);
    if (item == NULL) {
        return ROUTE_DONE;
    }
    if ((item->type & ITEM_TYPE) != TYPE_JSON) {
        return reply_fail(query, 404, "this key is not a JSON document");
    }
    struct explorer explorer = {
        .query = query, .document.collection = collection_of_item(item, query->map->time_ms)};
    const struct node node = find_node(&explorer);
    if (node.value != NULL) {
        put_facts(&explorer, node);
        if (packed_is_container(node.value)) {
            put_children(&explorer, node);
        } else {
            reply_put_range(query, content_of(&explorer, node.value));
        }
    }
    buf_done(&explorer.path);
    buf_done(&explorer.text);
    return ROUTE_DONE;
}
