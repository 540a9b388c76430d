#include "types/json/chunks.h"

/* Returns the index of the link that leads to the value with this index, or else that of the last
 * link. Subtracts the values below the earlier links from `*index`. */
static size_t branch_find(struct slice links, uint64_t *index)
{
    const size_t last = links.size / PACKED_LINK_SIZE - 1;
    uint64_t left = *index;
    size_t at = 0;
    for (; at < last && left >= link_at(links, at).count; at++) {
        left -= link_at(links, at).count;
    }
    *index = left;
    return at;
}

bool chunks_find(struct document *document, uint64_t id, uint64_t index, struct chunk *ret_chunk)
{
    uint64_t within = index;
    struct link link = {0};
    struct slice node = chunks_node(document, id, ROOT_NODE);
    while (node_is_branch(node)) {
        link = link_at(node, branch_find(node, &within));
        node = chunks_node(document, id, link.number);
    }
    if (within >= link.count) {
        return false;
    }
    *ret_chunk = (struct chunk){
        .values = node, .first = index - within, .count = link.count, .number = link.number};
    return true;
}

struct slice chunks_node(struct document *document, uint64_t id, uint64_t number)
{
    uint8_t key[CHILD_KEY_SIZE];
    struct slice node;
    document->work += SEEK_WORK;
    return elements_get(&document->collection.elements, lookup_key(document, id, number, key),
                        &node)
               ? node
               : slice_of("", 0);
}

uint64_t branch_count(struct slice links)
{
    uint64_t count = 0;
    for (size_t i = 0; i < links.size / PACKED_LINK_SIZE; i++) {
        count += link_at(links, i).count;
    }
    return count;
}

/* ---- changes ---- */

/*
 * Every change is a splice: it replaces a range of values with others. On its way back up, each
 * branch gets the new content (values or links) of the children that the splice has touched. It
 * merges a small content with its neighbors and cuts a large one into several nodes, so that nodes
 * are at least about half full on average.
 *
 * The recursion over branches ends at the height of the array's B-tree.
 */

struct content {
    struct slice bytes;
    uint64_t count; /* of the values in it or below it */
};

struct splice {
    struct document *document;
    uint64_t id;
    struct content inserted; /* Unless it is empty, the replaced range is within one chunk. */
    uint64_t next_number;    /* for a new node; 0: not known yet */
};

/* ---- nodes ---- */

static uint64_t new_number(struct splice *splice)
{
    if (splice->next_number == 0) {
        const uint64_t end = container_rank(splice->document, splice->id + 1);
        const struct element last = elements_nth(&splice->document->collection.elements, end - 1);
        splice->next_number = key_position(last.key) + 1;
    }
    return splice->next_number++;
}

static struct content content_of(const struct splice *splice, struct link link)
{
    return (struct content){chunks_node(splice->document, splice->id, link.number), link.count};
}

/* Deletes the node if it has no content. */
static void put_node(const struct splice *splice, uint64_t number, struct slice content)
{
    struct document *document = splice->document;
    uint8_t room[CHILD_KEY_SIZE];
    const struct slice key = child_key(splice->id, number, room);
    if (content.size > NODE_SIZE_MAX) {
        document_put_child(document, key, NULL, content.data);
    } else if (content.size == 0) {
        CHECK(elements_delete(&document->collection.elements, key));
        document_count_change(document, NODE_SIZE_MAX);
    } else {
        (void)elements_put(&document->collection.elements, key, content);
        document_count_change(document, content.size);
    }
}

/* Takes the content of the next node, so that all nodes get about the same size. */
static struct content take_content(struct splice *splice, struct reader *rest)
{
    const size_t goal = rest->left / ((rest->left + NODE_SIZE_MAX - 1) / NODE_SIZE_MAX);
    size_t size = packed_size(rest->at);
    uint64_t count = 1;
    for (; size < goal && size + packed_size(rest->at + size) <= NODE_SIZE_MAX; count++) {
        size += packed_size(rest->at + size);
    }
    splice->document->work += count * SKIP_WORK;
    const struct slice bytes = reader_bytes(rest, size);
    return (struct content){bytes, node_is_branch(bytes) ? branch_count(bytes) : count};
}

/* Stores content in place of the nodes of `old_links`, and appends the new links. */
static void store_content(struct splice *splice, struct content content, struct slice old_links,
                          struct buf *out)
{
    const size_t old_count = old_links.size / PACKED_LINK_SIZE;
    size_t used = 0;
    for (struct reader rest = reader_of(content.bytes); rest.left > 0; used++) {
        const struct content node =
            content.bytes.size <= NODE_SIZE_MAX
                ? (struct content){reader_bytes(&rest, rest.left), content.count}
                : take_content(splice, &rest);
        const uint64_t number =
            used < old_count ? link_at(old_links, used).number : new_number(splice);
        put_node(splice, number, node.bytes);
        buf_put_u8(out, PACKED_LINK);
        buf_put_u64(out, number);
        buf_put_u64(out, node.count);
    }
    for (; used < old_count; used++) {
        put_node(splice, link_at(old_links, used).number, slice_of(NULL, 0));
    }
}

/* Stores the root, and adds or removes levels so that its links fit one node. Frees `links`. */
static void store_root(struct splice *splice, struct buf *links)
{
    while (links->size > NODE_SIZE_MAX) {
        struct buf above = {0};
        store_content(splice, (struct content){.bytes = buf_slice(links)}, slice_of(NULL, 0),
                      &above);
        buf_done(links);
        *links = above;
    }
    while (links->size == PACKED_LINK_SIZE) {
        const struct link only = link_at(buf_slice(links), 0);
        const struct slice child = content_of(splice, only).bytes;
        if (!node_is_branch(child)) {
            break;
        }
        buf_set(links, child);
        put_node(splice, only.number, slice_of(NULL, 0));
    }
    put_node(splice, ROOT_NODE, buf_slice(links));
    buf_done(links);
}

/* ---- splicing ---- */

static struct slice links_between(struct slice links, size_t first, size_t end)
{
    return slice_of(links.data + first * PACKED_LINK_SIZE, (end - first) * PACKED_LINK_SIZE);
}

/* Returns the content of the child at this index if it exists and has at most `room` bytes. */
static struct content neighbor_that_fits(const struct splice *splice, struct slice links,
                                         size_t index, size_t room)
{
    if (index >= links.size / PACKED_LINK_SIZE) {
        return (struct content){0};
    }
    const struct content neighbor = content_of(splice, link_at(links, index));
    return neighbor.bytes.size <= room ? neighbor : (struct content){0};
}

/* Stores content in place of a branch's children from `first` up to `end`, and appends the branch's
 * new links. */
static void replace_children(struct splice *splice, struct slice links, size_t first, size_t end,
                             struct content content, struct buf *out)
{
    struct buf merged = {0};
    if (content.bytes.size <= NODE_SIZE_MAX / 2) {
        const size_t room = NODE_SIZE_MAX - content.bytes.size;
        const struct content left =
            first > 0 ? neighbor_that_fits(splice, links, first - 1, room) : (struct content){0};
        const struct content right = neighbor_that_fits(splice, links, end, room - left.bytes.size);
        buf_append_slice(&merged, left.bytes);
        buf_append_slice(&merged, content.bytes);
        buf_append_slice(&merged, right.bytes);
        content = (struct content){buf_slice(&merged), left.count + content.count + right.count};
        first -= left.count > 0;
        end += right.count > 0;
    }
    buf_append_slice(out, links_between(links, 0, first));
    store_content(splice, content, links_between(links, first, end), out);
    buf_append_slice(out, links_between(links, end, links.size / PACKED_LINK_SIZE));
    buf_done(&merged);
}

/* This function and the next one append a node's content after its values from `first` up to `end`
 * have been replaced. The caller stores it. */
static void splice_chunk(struct splice *splice, struct content chunk, uint64_t first, uint64_t end,
                         struct buf *out)
{
    const uint8_t *chunk_end = slice_end(chunk.bytes);
    const uint8_t *from = packed_skip(chunk.bytes.data, first);
    const uint8_t *to = end == chunk.count ? chunk_end : packed_skip(from, end - first);
    splice->document->work += end * SKIP_WORK;
    buf_append(out, chunk.bytes.data, (size_t)(from - chunk.bytes.data));
    packed_append(out, splice->inserted.bytes);
    buf_append(out, to, (size_t)(chunk_end - to));
}

static void splice_branch(struct splice *splice, struct slice branch, uint64_t first, uint64_t end,
                          struct buf *out)
{
    uint8_t copy[NODE_SIZE_MAX]; /* The branch may move when its children change. */
    const struct slice links = slice_of(memcpy(copy, branch.data, branch.size), branch.size);
    uint64_t left = end - first;
    const size_t from = branch_find(links, &first);
    struct content child = content_of(splice, link_at(links, from));
    /* No chunk is copied for an insertion next to it, or to replace all of it. So large values are
     * not copied either, and appending leaves full chunks. */
    if (!node_is_branch(child.bytes) && first % child.count == 0 &&
        (left == 0 || left == child.count)) {
        const size_t at = from + (first > 0);
        replace_children(splice, links, at, at + (left > 0), splice->inserted, out);
        return;
    }
    struct buf below = {0};
    uint64_t count = splice->inserted.count;
    size_t to = from;
    for (;; child = content_of(splice, link_at(links, to))) {
        const uint64_t removed = least(left, child.count - first);
        if (node_is_branch(child.bytes)) {
            splice_branch(splice, child.bytes, first, first + removed, &below);
        } else {
            splice_chunk(splice, child, first, first + removed, &below);
        }
        count += child.count - removed;
        left -= removed;
        first = 0;
        to++;
        if (left == 0) {
            break;
        }
    }
    replace_children(splice, links, from, to, (struct content){buf_slice(&below), count}, out);
    buf_done(&below);
}

static void splice_array(struct document *document, uint64_t id, uint64_t first, uint64_t end,
                         struct content inserted)
{
    struct splice splice = {.document = document, .id = id, .inserted = inserted};
    struct buf links = {0};
    splice_branch(&splice, chunks_node(document, id, ROOT_NODE), first, end, &links);
    store_root(&splice, &links);
}

/* The branches stay as they are if the chunk keeps its count, and need not be cut or merged. */
static void replace_chunk(struct document *document, uint64_t id, const struct chunk *chunk,
                          struct content content)
{
    const size_t size = content.bytes.size;
    if (content.count == chunk->count && size <= NODE_SIZE_MAX &&
        size >= least(chunk->values.size, NODE_SIZE_MAX / 2)) {
        put_node(&(struct splice){.document = document, .id = id}, chunk->number, content.bytes);
    } else {
        splice_array(document, id, chunk->first, chunk->first + chunk->count, content);
    }
}

/* ---- arrays ---- */

void chunks_create(struct document *document, uint64_t id, struct slice values)
{
    struct splice splice = {.document = document, .id = id, .next_number = ROOT_NODE + 1};
    struct buf links = {0};
    store_content(&splice, (struct content){.bytes = values}, slice_of(NULL, 0), &links);
    store_root(&splice, &links);
}

void chunks_insert(struct document *document, uint64_t id, uint64_t index, struct slice values,
                   uint64_t count)
{
    splice_array(document, id, index, index, (struct content){values, count});
}

void chunks_remove(struct document *document, uint64_t id, uint64_t first, uint64_t end)
{
    if (first < end) {
        splice_array(document, id, first, end, (struct content){0});
    }
}

void chunks_edit(struct document *document, uint64_t id, position_function *next,
                 child_function *edit, void *context)
{
    struct buf copy = {0};
    struct buf after = {0};
    uint64_t removed = 0; /* from earlier chunks; the positions still count these values */
    uint64_t position;
    for (bool has_position = next(context, &position); has_position;) {
        struct chunk chunk;
        CHECK(chunks_find(document, id, position - removed, &chunk));
        if (chunk.values.size <= NODE_SIZE_MAX) { /* Editing a large container changes the tree. */
            buf_clear(&copy);
            chunk.values.data =
                memcpy(buf_extend(&copy, chunk.values.size), chunk.values.data, chunk.values.size);
        }
        const uint8_t *at = chunk.values.data;
        const uint64_t end = chunk.first + removed + chunk.count;
        uint64_t kept = chunk.count;
        buf_clear(&after);
        for (uint64_t index = chunk.first + removed; has_position && position < end;
             has_position = next(context, &position)) {
            const uint8_t *value = packed_skip(at, position - index);
            buf_append(&after, at, (size_t)(value - at));
            document->work += (position - index) * SKIP_WORK;
            at = value + packed_size(value);
            index = position + 1;
            const size_t size = after.size;
            edit(context, value, &after);
            kept -= after.size == size;
        }
        buf_append(&after, at, (size_t)(slice_end(chunk.values) - at));
        if (!slice_equal(chunk.values, buf_slice(&after))) {
            replace_chunk(document, id, &chunk, (struct content){buf_slice(&after), kept});
        }
        removed += chunk.count - kept;
    }
    buf_done(&copy);
    buf_done(&after);
}
