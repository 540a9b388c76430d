/*
 * Merges and patches documents by path, for undo. Each member of an object must either get the same
 * value in both runs, or change in neither. So must each element of an array whose length is the
 * same throughout. Any other array counts as one value, since its indexes name nothing.
 */
#include "types/json/equality.h"
#include "types/json/json_kind.h"
#include "types/json/path.h"
#include "types/json/printer.h"
#include "types/json/versions.h"

enum { BEFORE, AFTER, INTENDED, TRIAL, VERSIONS };

struct value {
    struct document *document;
    const uint8_t *at; /* NULL: the path does not exist */
};

static bool is_object(struct value value)
{
    return value.at != NULL && packed_type(value.at) == IS_OBJECT;
}

/* Finds the members of an object, and is quickest if they are asked for in their order. */
struct finder {
    struct value object;
    struct children next;
};

static void finder_begin(struct finder *finder, struct value object)
{
    *finder = (struct finder){.object = object};
    if (is_object(object) && !packed_is_large(object.at)) {
        children_begin(&finder->next, object.document, object.at, 0);
    }
}

static struct value finder_get(struct finder *finder, struct slice name)
{
    const struct value object = finder->object;
    struct value member = {object.document, NULL};
    struct child child;
    if (!is_object(object)) {
        return member;
    }
    const bool is_packed = !packed_is_large(object.at);
    const uint8_t *next = is_packed && finder->next.at < finder->next.end ? finder->next.at : NULL;
    if (next != NULL && slice_equal(packed_content(next), name)) {
        member.at = next + packed_size(next);
    } else if (object_find(object.document, object.at, name, &child)) {
        member.at = child.value;
    }
    if (is_packed && member.at != NULL) {
        finder->next.at = member.at + packed_size(member.at);
    }
    return member;
}

static bool have_same_bytes(struct value a, struct value b)
{
    return a.at == NULL || b.at == NULL
               ? a.at == b.at
               : !packed_is_large(a.at) && slice_equal(packed_bytes(a.at), packed_bytes(b.at));
}

static bool are_equal(struct value a, struct value b)
{
    struct equality equality = {.a = a.document, .b = b.document, .is_exact = true};
    return have_same_bytes(a, b) ||
           (a.at != NULL && b.at != NULL && equality_holds(&equality, a.at, b.at));
}

static struct value root_of(struct document *document)
{
    return (struct value){document, document_root(document)};
}

/* ---- merging ---- */

struct comparison {
    const struct value_merge *merge;
    struct versions runs[2]; /* BEFORE with AFTER, and INTENDED with TRIAL */
    bool has_missed;         /* The trial has changed a value that the real document lacks. */
    bool has_matched;        /* It has given a value what the real one has. */
};

static bool agree(struct comparison *comparison, const struct value values[VERSIONS]);

/* The members of an object, or none. */
struct members {
    struct children children;
    struct child at;
    bool has_one;
    uint64_t index; /* of `at` */
};

static void members_next(struct members *members)
{
    members->has_one = children_next(&members->children, &members->at);
    members->index++;
}

static void members_begin(struct members *members, struct value object, uint64_t index)
{
    members->has_one = false;
    if (is_object(object)) {
        children_begin(&members->children, object.document, object.at, index);
        members_next(members);
    }
    members->index = index;
}

/* Skips the members that are known to be equal in both objects. `shared` has struct shared_run. */
static void skip_shared(struct slice *shared, const struct value objects[2], struct members *old,
                        struct members *new)
{
    for (struct shared_run run; shared->size > 0;) {
        memcpy(&run, shared->data, sizeof run);
        if (old->index < run.before) {
            return;
        }
        if (old->index == run.before && new->index == run.after) {
            members_begin(old, objects[0], run.before + run.count);
            members_begin(new, objects[1], run.after + run.count);
        }
        *shared = slice_of(shared->data + sizeof run, shared->size - sizeof run);
    }
}

/* Compares the members that differ between version `run` and the next one. A write keeps the order
 * of the other members, so they need no lookup. No member is compared twice. */
static bool members_agree(struct comparison *comparison, const struct value objects[VERSIONS],
                          size_t run)
{
    struct finder finders[VERSIONS];
    struct members old;
    struct members new;
    for (size_t i = 0; i < VERSIONS; i++) {
        finder_begin(&finders[i], objects[i]);
    }
    struct buf runs = {0};
    if (is_object(objects[run]) && is_object(objects[run + 1])) {
        versions_list_runs(&comparison->runs[run / 2], objects[run].at, objects[run + 1].at, &runs);
    }
    struct slice shared = buf_slice(&runs);
    bool agrees = true;
    members_begin(&old, objects[run], 0);
    members_begin(&new, objects[run + 1], 0);
    skip_shared(&shared, objects + run, &old, &new);
    while (agrees && (old.has_one || new.has_one)) {
        const bool is_old = old.has_one;
        const struct slice name = packed_content(is_old ? old.at.name : new.at.name);
        const bool is_pair =
            is_old && new.has_one && slice_equal(name, packed_content(new.at.name));
        struct value members[VERSIONS];
        if (!is_pair || !have_same_bytes((struct value){.at = old.at.value},
                                         (struct value){.at = new.at.value})) {
            for (size_t i = 0; i < VERSIONS; i++) {
                members[i] = finder_get(&finders[i], name);
            }
            const bool is_compared =
                (!is_old && members[run].at != NULL) ||
                (run != BEFORE && !have_same_bytes(members[BEFORE], members[AFTER]));
            agrees = is_compared || agree(comparison, members);
        }
        if (is_old) {
            members_next(&old);
        }
        if (is_pair || !is_old) {
            members_next(&new);
        }
        skip_shared(&shared, objects + run, &old, &new);
    }
    buf_done(&runs);
    return agrees;
}

static bool are_parallel_arrays(const struct value values[VERSIONS])
{
    for (size_t i = 0; i < VERSIONS; i++) {
        if (values[i].at == NULL || packed_type(values[i].at) != IS_ARRAY ||
            container_length(values[i].document, values[i].at) !=
                container_length(values[0].document, values[0].at)) {
            return false;
        }
    }
    return true;
}

static bool elements_agree(struct comparison *comparison, const struct value arrays[VERSIONS])
{
    struct children children[VERSIONS];
    struct value elements[VERSIONS];
    for (size_t i = 0; i < VERSIONS; i++) {
        children_begin(&children[i], arrays[i].document, arrays[i].at, 0);
    }
    do {
        for (size_t i = 0; i < VERSIONS; i++) {
            struct child child;
            if (!children_next(&children[i], &child)) {
                return true;
            }
            elements[i] = (struct value){arrays[i].document, child.value};
        }
    } while (agree(comparison, elements));
    return false;
}

static bool whole_values_agree(struct comparison *comparison, const struct value values[VERSIONS])
{
    const struct value_merge *merge = comparison->merge;
    const bool is_missing = values[BEFORE].at == NULL && values[AFTER].at == NULL;
    if (are_equal(values[INTENDED], values[TRIAL])) {
        return are_equal(values[BEFORE], values[AFTER]) || are_equal(values[AFTER], values[TRIAL]);
    }
    if (!(is_missing && merge->names_removals) && !are_equal(values[AFTER], values[TRIAL])) {
        comparison->has_missed = true;
        return is_missing;
    }
    comparison->has_matched = true;
    return !(merge->takes || merge->is_guarded) || values[INTENDED].at == NULL ||
           are_equal(values[INTENDED], values[BEFORE]);
}

static bool agree(struct comparison *comparison, const struct value values[VERSIONS])
{
    if (have_same_bytes(values[BEFORE], values[AFTER]) &&
        have_same_bytes(values[INTENDED], values[TRIAL])) {
        return true;
    }
    /* A document may be deleted with its last member. */
    if (is_object(values[INTENDED]) && is_object(values[TRIAL]) &&
        is_object(values[values[AFTER].at != NULL ? AFTER : BEFORE])) {
        return members_agree(comparison, values, BEFORE) &&
               members_agree(comparison, values, INTENDED);
    }
    return are_parallel_arrays(values) ? elements_agree(comparison, values)
                                       : whole_values_agree(comparison, values);
}

static bool are_same_elements(const struct elements_diff_side *a,
                              const struct elements_diff_side *b)
{
    return a->has_element == b->has_element &&
           (!a->has_element || (slice_equal(a->element.key, b->element.key) &&
                                slice_equal(a->element.value, b->element.value)));
}

/* Whether both runs have stored the same elements. That spares most writes to a large document
 * the walk through all of it. */
static bool have_same_changes(const struct value_merge *merge)
{
    struct elements_diff real;
    struct elements_diff tried;
    elements_diff_begin(&real, &merge->before.elements, &merge->after.elements);
    elements_diff_begin(&tried, &merge->intended.elements, &merge->trial.elements);
    while (elements_diff_next(&real)) {
        if (!elements_diff_next(&tried) || !are_same_elements(&real.before, &tried.before) ||
            !are_same_elements(&real.after, &tried.after)) {
            return false;
        }
    }
    return !elements_diff_next(&tried);
}

static bool documents_agree(struct comparison *comparison, const struct value roots[VERSIONS])
{
    for (size_t i = 0; i < 2; i++) {
        const struct value *pair = roots + 2 * i;
        comparison->runs[i] =
            (struct versions){.before = *pair[0].document, .after = *pair[1].document};
        if (pair[0].at != NULL && pair[1].at != NULL) {
            versions_prepare(&comparison->runs[i], comparison->merge->trails[i]);
        }
    }
    const bool agrees = agree(comparison, roots);
    versions_done(&comparison->runs[0]);
    versions_done(&comparison->runs[1]);
    return agrees;
}

static bool merge_documents(struct value_merge *merge)
{
    struct document documents[VERSIONS] = {{.collection = merge->before},
                                           {.collection = merge->after},
                                           {.collection = merge->intended},
                                           {.collection = merge->trial}};
    struct value roots[VERSIONS];
    for (size_t i = 0; i < VERSIONS; i++) {
        roots[i] = root_of(&documents[i]);
    }
    struct comparison comparison = {.merge = merge};
    /* Only a new document ends a conflict, so there is no need to compare the runs after one. */
    const bool agrees = have_same_changes(merge) ||
                        (!merge->conflicts->has_others && documents_agree(&comparison, roots));
    if (agrees && comparison.has_missed && !comparison.has_matched &&
        are_equal(roots[BEFORE], roots[AFTER])) {
        return true; /* The write has not found the lost value, and has said so. */
    }
    /* After a conflict the document follows the trial, unless that would drop lost values. */
    const bool is_merged = agrees && !comparison.has_missed;
    merge->takes_trial = is_merged || !(merge->takes || merge->is_guarded);
    return is_merged;
}

/* ---- patching ---- */

static void patch_value(struct patcher *patcher, struct buf *path, struct value wanted,
                        struct value found);

/* Visits the members of `wanted`, or those that only `found` has. */
static void patch_members(struct patcher *patcher, struct buf *path, struct value wanted,
                          struct value found, bool removes)
{
    const struct value object = removes ? found : wanted;
    const size_t path_size = path->size;
    struct children children;
    struct finder finder;
    children_begin(&children, object.document, object.at, 0);
    finder_begin(&finder, removes ? wanted : found);
    for (struct child child; !patcher->is_stopped && children_next(&children, &child);) {
        const struct value other = finder_get(&finder, packed_content(child.name));
        buf_put_u8(path, '[');
        (void)print_json(object.document, child.name, SIZE_MAX, path);
        buf_put_u8(path, ']');
        if (path->size <= PATH_SIZE_MAX && !removes) {
            patch_value(patcher, path, (struct value){object.document, child.value}, other);
        } else if (path->size <= PATH_SIZE_MAX && other.at == NULL) {
            const struct slice word = buf_slice(path);
            patcher->call(patcher, "json.del", &word, 1);
        }
        path->size = path_size;
    }
}

static void patch_value(struct patcher *patcher, struct buf *path, struct value wanted,
                        struct value found)
{
    if (is_object(wanted) && is_object(found)) {
        patch_members(patcher, path, wanted, found, false);
        patch_members(patcher, path, wanted, found, true);
    } else if (!are_equal(wanted, found)) {
        struct buf text = {0};
        if (print_json(wanted.document, wanted.at, VALUE_SIZE_MAX, &text)) {
            const struct slice words[] = {buf_slice(path), buf_slice(&text)};
            patcher->call(patcher, "json.set", words, 2);
        }
        buf_done(&text);
    }
}

static void patch_document(struct patcher *patcher, const struct collection *intended,
                           const struct collection *present)
{
    struct document documents[] = {{.collection = *intended}, {.collection = *present}};
    struct buf path = {0};
    buf_put_u8(&path, '$');
    patch_value(patcher, &path, root_of(&documents[0]), root_of(&documents[1]));
    buf_done(&path);
}

/* A patch appends a lost member, so the order of members does not count. */
static bool are_alike(const struct collection *a, const struct collection *b)
{
    struct document documents[] = {{.collection = *a}, {.collection = *b}};
    return are_equal(root_of(&documents[0]), root_of(&documents[1]));
}

const struct value_repair document_repair = {
    .merge = merge_documents, .patch = patch_document, .are_alike = are_alike};
