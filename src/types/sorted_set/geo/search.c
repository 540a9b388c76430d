/*
 * GEOSEARCH and its older relatives: the members of a sorted set whose points are in an area.
 *
 *     options ──► cells that cover the area ──► members in them ──► sort ──► return or store them
 *
 * Until the result is complete, nothing is written. Sorting needs 24 bytes for each member that was
 * found; with COUNT, for about twice COUNT members.
 */
#include "base/number.h"
#include "base/pause.h"
#include "base/sorter.h"
#include "types/sorted_set/geo/area.h"
#include "types/sorted_set/geo/geo_commands.h"
#include "types/sorted_set/sorted_set_reply.h"

#include <math.h>

enum form {
    FORM_SEARCH = 1 << 0,    /* GEOSEARCH and GEOSEARCHSTORE: the area is in the options */
    FORM_STORES = 1 << 1,    /* GEOSEARCHSTORE: the first argument is the destination */
    FORM_MAY_STORE = 1 << 2, /* The destination may be in the options. */
};

enum order { ORDER_NONE, ORDER_NEAREST, ORDER_FARTHEST };

struct search {
    unsigned form; /* bits of enum form */
    struct collection source;
    struct geo_area area;
    double unit; /* of distances, in metres */
    bool has_center;
    bool is_by_member; /* The center is a member's point. */
    bool has_size;
    bool with_distance;
    bool with_hash;
    bool with_point;
    enum order order;
    int64_t count;            /* 0: all */
    bool takes_any;           /* the first ones that are found, not the nearest ones */
    struct slice destination; /* no data: none */
    bool stores_distances;
};

/* ---- options ---- */

/* Reads a length without its unit. */
static bool parse_length(struct store *store, struct slice argument, const char *error,
                         double *ret_length)
{
    return number_parse_double(argument, ret_length) || fail(store, error);
}

static bool parse_radius(struct store *store, struct reader *arguments, struct search *search)
{
    double radius = 0;
    if (!parse_length(store, reader_sized(arguments), "ERR need numeric radius", &radius)) {
        return false;
    }
    if (radius < 0) {
        return fail(store, "ERR radius cannot be negative");
    }
    if (!parse_unit(store, reader_sized(arguments), &search->unit)) {
        return false;
    }
    search->area.is_box = false;
    search->area.width = radius * search->unit;
    search->area.height = search->area.width;
    search->has_size = true;
    return true;
}

static bool parse_box(struct store *store, struct reader *arguments, struct search *search)
{
    double width = 0;
    double height = 0;
    if (!parse_length(store, reader_sized(arguments), "ERR need numeric width", &width) ||
        !parse_length(store, reader_sized(arguments), "ERR need numeric height", &height)) {
        return false;
    }
    if (width < 0 || height < 0) {
        return fail(store, "ERR height or width cannot be negative");
    }
    if (!parse_unit(store, reader_sized(arguments), &search->unit)) {
        return false;
    }
    search->area.is_box = true;
    search->area.width = width * search->unit / 2;
    search->area.height = height * search->unit / 2;
    search->has_size = true;
    return true;
}

/* Makes the point of a member the center. The source may be missing: then the other arguments are
 * read nevertheless. */
static bool parse_member(struct store *store, struct slice member, struct search *search)
{
    double score = 0;
    search->has_center = true;
    search->is_by_member = true;
    if (elements_count(&search->source.elements) == 0) {
        return true;
    }
    if (!sorted_set_score(&search->source, member, &score)) {
        return fail(store, "ERR could not decode requested zset member");
    }
    search->area.center = geo_point_of(score);
    return true;
}

/* Reads what follows "fromlonlat" and the like. Returns false if the word is no such option, or
 * does not fit the others. */
static bool parse_area_option(struct store *store, struct slice word, struct reader *arguments,
                              struct search *search, bool *ret_is_valid)
{
    const size_t left = reader_count_sized(*arguments);
    if (slice_is_word(word, "frommember") && left >= 1 &&
        (!search->has_center || search->is_by_member)) {
        *ret_is_valid = parse_member(store, reader_sized(arguments), search);
    } else if (slice_is_word(word, "fromlonlat") && left >= 2 && !search->is_by_member) {
        search->has_center = true;
        *ret_is_valid = parse_point(store, arguments, &search->area.center);
    } else if (slice_is_word(word, "byradius") && left >= 2 &&
               (!search->has_size || !search->area.is_box)) {
        *ret_is_valid = parse_radius(store, arguments, search);
    } else if (slice_is_word(word, "bybox") && left >= 3 &&
               (!search->has_size || search->area.is_box)) {
        *ret_is_valid = parse_box(store, arguments, search);
    } else {
        return false;
    }
    return true;
}

static bool parse_option(struct store *store, struct slice word, struct reader *arguments,
                         struct search *search)
{
    bool is_valid = true;
    const bool stores_distances = slice_is_word(word, "storedist");
    if (slice_is_word(word, "withdist")) {
        search->with_distance = true;
    } else if (slice_is_word(word, "withhash")) {
        search->with_hash = true;
    } else if (slice_is_word(word, "withcoord")) {
        search->with_point = true;
    } else if (slice_is_word(word, "any")) {
        search->takes_any = true;
    } else if (slice_is_word(word, "asc")) {
        search->order = ORDER_NEAREST;
    } else if (slice_is_word(word, "desc")) {
        search->order = ORDER_FARTHEST;
    } else if (slice_is_word(word, "count") && arguments->left > 0) {
        return parse_integer_from(store, reader_sized(arguments), 1, "ERR COUNT must be > 0",
                                  &search->count);
    } else if ((search->form & FORM_STORES) != 0 && stores_distances) {
        search->stores_distances = true;
    } else if ((search->form & FORM_MAY_STORE) != 0 && arguments->left > 0 &&
               (stores_distances || slice_is_word(word, "store"))) {
        search->destination = reader_sized(arguments);
        search->stores_distances = stores_distances;
    } else if ((search->form & FORM_SEARCH) == 0 ||
               !parse_area_option(store, word, arguments, search, &is_valid)) {
        return fail_syntax(store);
    }
    return is_valid;
}

static bool parse_options(struct store *store, struct reader *arguments, struct search *search)
{
    while (arguments->left > 0) {
        if (!parse_option(store, reader_sized(arguments), arguments, search)) {
            return false;
        }
    }
    const bool is_search_store = (search->form & FORM_STORES) != 0;
    if (search->destination.data != NULL &&
        (search->with_distance || search->with_hash || search->with_point)) {
        return fail(store, is_search_store ? "ERR GEOSEARCHSTORE is not compatible with WITHDIST, "
                                             "WITHHASH and WITHCOORD options"
                                           : "ERR STORE option in GEORADIUS is not compatible with "
                                             "WITHDIST, WITHHASH and WITHCOORD options");
    }
    if (!search->has_center) {
        return fail(store, is_search_store ? "ERR exactly one of FROMMEMBER or FROMLONLAT can be "
                                             "specified for GEOSEARCHSTORE"
                                           : "ERR exactly one of FROMMEMBER or FROMLONLAT can be "
                                             "specified for GEOSEARCH");
    }
    if (!search->has_size) {
        return fail(store, is_search_store ? "ERR exactly one of BYRADIUS and BYBOX can be "
                                             "specified for GEOSEARCHSTORE"
                                           : "ERR exactly one of BYRADIUS and BYBOX can be "
                                             "specified for GEOSEARCH");
    }
    if (search->takes_any && search->count == 0) {
        return fail(store, "ERR the ANY argument requires COUNT argument");
    }
    /* A COUNT is meant for the nearest ones. */
    if (search->count != 0 && !search->takes_any && search->order == ORDER_NONE) {
        search->order = ORDER_NEAREST;
    }
    return true;
}

/* ---- finding members ---- */

struct found {
    const uint8_t *element; /* element_start */
    double distance;        /* from the center, in metres */
    uint64_t place;         /* in the order in which the members are found */
};

/* A walk through the members in the area. */
struct search_walk {
    struct geo_cell cells[GEO_CELLS_MAX];
    size_t cell_count;
    size_t next_cell;
    double end; /* the score behind those of the present cell */
    struct elements_place place;
    uint64_t found;
};

static void begin_walk(const struct search *search, struct search_walk *ret_walk)
{
    ret_walk->cell_count = geo_area_cells(&search->area, ret_walk->cells);
    ret_walk->next_cell = 0;
    ret_walk->end = -INFINITY;
    ret_walk->found = 0;
}

/* Returns the next member in the present cell, or in the next one that has any. */
static bool next_in_cells(const struct search *search, struct search_walk *walk,
                          struct element *ret_element)
{
    while (walk->next_cell == 0 ||
           !elements_next(&search->source.elements, &walk->place, ret_element) ||
           sorted_set_decode(ret_element).score >= walk->end) {
        if (walk->next_cell == walk->cell_count) {
            return false;
        }
        const double first = geo_cell_scores(&walk->cells[walk->next_cell++], &walk->end);
        sorted_set_find(&search->source, first, slice_of(NULL, 0), &walk->place);
    }
    return true;
}

/* Returns false behind the last member in the area, or if looking at members is too much work. */
static bool next_in_area(struct store *store, const struct search *search, struct search_walk *walk,
                         struct found *ret_found, struct reply *reply)
{
    enum { WORK_DISTANCE = 4 * WORK_ELEMENT_READ, PAUSE_DISTANCE = 200 };
    struct element element;
    if (search->takes_any && walk->found == (uint64_t)search->count) {
        return false;
    }
    while (next_in_cells(search, walk, &element)) {
        const struct geo_point point = geo_point_of(sorted_set_decode(&element).score);
        pause_point(PAUSE_DISTANCE);
        if (!spend_work(store, WORK_DISTANCE, reply)) {
            return false;
        }
        if (geo_area_contains(&search->area, &point, &ret_found->distance)) {
            ret_found->element = element_start(&element);
            ret_found->place = walk->found++;
            return true;
        }
    }
    return false;
}

static int compare_found(const void *a, const void *b, void *context)
{
    const struct search *search = context;
    const struct found *left = a;
    const struct found *right = b;
    const int order = (left->distance > right->distance) - (left->distance < right->distance);
    if (order == 0) {
        return left->place < right->place ? -1 : 1;
    }
    return search->order == ORDER_FARTHEST ? -order : order;
}

/* ---- the result ---- */

static struct scored_member member_of(const struct found *found)
{
    const struct element element = {.key = element_key_at(found->element)};
    return sorted_set_decode(&element);
}

static void put_found(struct store *store, const struct search *search, const struct found *found)
{
    const struct scored_member member = member_of(found);
    const size_t facts = (size_t)search->with_distance + search->with_hash + search->with_point;
    if (facts > 0) {
        (void)reply_put_many(&store->page, VALUE_ARRAY, 1 + facts);
    }
    reply_put_bytes(&store->page, member.member);
    if (search->with_distance) {
        put_distance(store, found->distance / search->unit);
    }
    if (search->with_hash) {
        reply_put_integer(&store->page, (int64_t)member.score);
    }
    if (search->with_point) {
        const struct geo_point point = geo_point_of(member.score);
        put_point(store, &point);
    }
}

/* Adds a member to the new set, or to the reply if there is none. Returns false if that is too
 * much. */
static bool add_found(struct store *store, const struct search *search, struct collection *set,
                      const struct found *found, struct reply *reply)
{
    const struct scored_member member = member_of(found);
    if (!spend_work(store, WORK_ELEMENT + member.member.size, reply)) {
        return false;
    }
    if (set == NULL) {
        put_found(store, search, found);
        return !reply_is_too_large(store);
    }
    sorted_set_add(set, member.member,
                   search->stores_distances ? found->distance / search->unit : member.score);
    return collection_fits(store, set, reply);
}

/* Adds the members in the order in which they are found, and returns how many there are. */
static uint64_t add_unsorted(struct store *store, struct search *search, struct collection *set,
                             struct reply *reply)
{
    struct search_walk walk;
    struct found found;
    begin_walk(search, &walk);
    while (next_in_area(store, search, &walk, &found, reply) &&
           add_found(store, search, set, &found, reply)) {
    }
    return walk.found;
}

/* The same in the order of their distances. */
static uint64_t add_sorted(struct store *store, struct search *search, struct collection *set,
                           struct reply *reply)
{
    struct search_walk walk;
    struct found found;
    struct sorter sorter;
    uint64_t count = 0;
    sorter_init(&sorter, sizeof found, compare_found, search,
                search->count == 0 ? SIZE_MAX : (size_t)search->count);
    begin_walk(search, &walk);
    while (next_in_area(store, search, &walk, &found, reply)) {
        sorter_add(&sorter, &found);
        if (!scratch_fits(store, sorter.count * sizeof found)) {
            reply->status = KV_ERR_REPLY_TOO_LARGE;
            break;
        }
    }
    if (reply->status == 0) {
        const struct found *next;
        sorter_begin(&sorter);
        while ((next = sorter_next(&sorter)) != NULL &&
               add_found(store, search, set, next, reply)) {
            count++;
        }
    }
    sorter_done(&sorter);
    return count;
}

static void execute(struct store *store, struct search *search, struct reply *reply)
{
    const bool stores = search->destination.data != NULL;
    struct collection set = collection_new(TYPE_SORTED_SET);
    const size_t at = stores ? 0 : reply_open(store, VALUE_ARRAY);
    uint64_t count = 0;
    if (elements_count(&search->source.elements) > 0) {
        count = (search->order == ORDER_NONE ? add_unsorted : add_sorted)(
            store, search, stores ? &set : NULL, reply);
    }
    if (!stores) {
        reply_close(store, at, count);
        (void)(reply->status == 0 && result_fits(store, reply));
    } else if (reply->status == 0) {
        store_sorted_set(store, search->destination, &set);
    } else {
        collection_discard(&store->map, &set);
    }
}

/* ---- the commands ---- */

static void search_radius(struct store *store, struct reader *arguments, bool is_by_member,
                          struct reply *reply)
{
    const unsigned form = (store->row->flags & ROW_WRITES) != 0 ? FORM_MAY_STORE : 0; /* 0: _RO */
    struct search search = {.form = form, .has_center = true, .has_size = true};
    if (!read_collection(store, reader_sized(arguments), TYPE_SORTED_SET, &search.source)) {
        return;
    }
    const bool is_missing = is_by_member && elements_count(&search.source.elements) == 0;
    if (is_missing) {
        (void)take_arguments(arguments, 3); /* As in Redis, these may be wrong then. */
    } else if (is_by_member ? !parse_member(store, reader_sized(arguments), &search)
                            : !parse_point(store, arguments, &search.area.center)) {
        return;
    }
    if ((is_missing || parse_radius(store, arguments, &search)) &&
        parse_options(store, arguments, &search) &&
        check_stored_key(store, search.destination, reply)) {
        execute(store, &search, reply);
    }
}

void execute_georadius(struct store *store, struct reader *arguments, struct reply *reply)
{
    search_radius(store, arguments, false, reply);
}

void execute_georadiusbymember(struct store *store, struct reader *arguments, struct reply *reply)
{
    search_radius(store, arguments, true, reply);
}

static void search_area(struct store *store, struct reader *arguments, struct search *search,
                        struct reply *reply)
{
    if (read_collection(store, reader_sized(arguments), TYPE_SORTED_SET, &search->source) &&
        parse_options(store, arguments, search)) {
        execute(store, search, reply);
    }
}

void execute_geosearch(struct store *store, struct reader *arguments, struct reply *reply)
{
    search_area(store, arguments, &(struct search){.form = FORM_SEARCH}, reply);
}

void execute_geosearchstore(struct store *store, struct reader *arguments, struct reply *reply)
{
    struct search search = {.form = FORM_SEARCH | FORM_STORES};
    search.destination = reader_sized(arguments);
    search_area(store, arguments, &search, reply);
}
