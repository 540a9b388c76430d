#include "types/dump/load.h"

#include "base/number.h"
#include "store/values/usage.h"

const char load_busy_error[] = "BUSYKEY Target key name already exists.";

/* ---- arguments ---- */

static bool parse_load_mode(struct slice word, enum load_mode *ret_mode)
{
    *ret_mode = slice_is_word(word, "new")       ? LOAD_NEW
                : slice_is_word(word, "replace") ? LOAD_REPLACE
                                                 : LOAD_MORE;
    return *ret_mode != LOAD_MORE || slice_is_word(word, "more");
}

const struct load_form *load_form_named(struct slice word, enum value_type *ret_type)
{
    for (enum value_type type = 0; type < VALUE_TYPES; type++) {
        const struct load_form *forms =
            value_transfer(type) != NULL ? value_transfer(type)->forms : NULL;
        for (size_t i = 0; forms != NULL && i < LOAD_FORMS_MAX && forms[i].word != NULL; i++) {
            if (slice_is_word(word, forms[i].word)) {
                *ret_type = type;
                return &forms[i];
            }
        }
    }
    return NULL;
}

/* Reads the key, the mode and the type. Returns NULL if the type is unknown. */
static const struct load_form *read_form(struct reader *arguments, enum value_type *ret_type)
{
    (void)reader_sized(arguments);
    (void)reader_sized(arguments);
    return load_form_named(reader_sized(arguments), ret_type);
}

static bool parse_expires(struct slice word, uint64_t now_ms, uint64_t *ret_ms)
{
    const bool is_relative = word.size > 0 && word.data[0] == '+';
    const struct slice digits = is_relative ? slice_after(word, 1) : word;
    uint64_t ms;
    if (!number_parse_digits(digits, &ms) || ms > INT64_MAX) {
        return false;
    }
    const uint64_t left_ms = INT64_MAX - now_ms;
    *ret_ms = is_relative ? now_ms + (ms < left_ms ? ms : left_ms) : ms;
    return true;
}

bool load_is_continuation(struct reader arguments)
{
    (void)reader_sized(&arguments);
    return slice_is_word(reader_sized(&arguments), "more");
}

static bool creates_string(struct reader arguments)
{
    enum value_type type;
    return read_form(&arguments, &type) != NULL && type == TYPE_STRING;
}

bool load_has_producers(struct reader arguments)
{
    enum value_type type;
    if (read_form(&arguments, &type) == NULL || type != TYPE_STREAM) {
        return false;
    }
    (void)reader_sized(&arguments); /* the expiry */
    while (arguments.left > 0 && !arguments.failed) {
        const struct slice part = reader_sized(&arguments);
        if (part.size > 0 &&
            (part.data[0] == STREAM_PART_WINDOW || part.data[0] == STREAM_PART_MESSAGE)) {
            return true;
        }
    }
    return false;
}

static bool may_upload_members(struct reader arguments, uint32_t level)
{
    enum value_type type;
    const struct load_form *form = read_form(&arguments, &type);
    return form != NULL && type != TYPE_STRING && value_kinds[type]->shape.is_sorted &&
           (form->large == 0 || level >= LEVEL_LARGE_MEMBERS);
}

/* ---- checking the elements ---- */

bool load_string_fits(const struct load_form *form, size_t place, struct slice string,
                      size_t member_max)
{
    if (form->fits != NULL) {
        return form->fits(string, member_max);
    }
    return string.size <= ((form->large >> place & 1) != 0 ? STRING_SIZE_MAX : member_max);
}

static bool elements_fit(struct reader arguments, size_t member_max)
{
    enum value_type type;
    const struct load_form *form = read_form(&arguments, &type);
    (void)reader_sized(&arguments); /* the expiry */
    for (size_t i = 0; form != NULL && arguments.left > 0; i++) {
        if (!load_string_fits(form, i % form->width, reader_sized(&arguments), member_max)) {
            return false;
        }
    }
    return form != NULL;
}

const struct load_hooks load_hooks = {
    .is_string = creates_string,
    .elements_fit = elements_fit,
    .may_upload_members = may_upload_members,
};

static bool are_elements_sound(const struct load *load)
{
    const struct load_form *form = load->form;
    struct reader reader = load->elements;
    size_t count = 0;
    for (; reader.left > 0; count++) {
        const struct slice string = reader_sized(&reader);
        if (form->is_valid != NULL && !form->is_valid(count % form->width, string)) {
            return false;
        }
    }
    return count > 0 && count % form->width == 0 && (!form->is_single || count == 1);
}

bool load_is_infallible(struct reader arguments)
{
    struct load load = {0};
    load.form = read_form(&arguments, &load.type);
    const bool has_expiry = parse_expires(reader_sized(&arguments), 0, &load.expires_ms);
    load.elements = arguments;
    return has_expiry && load.form != NULL &&
           (load.form->add != NULL || load.type == TYPE_STRING) && load.form->prepare == NULL &&
           are_elements_sound(&load);
}

static bool parse(struct store *store, struct reader *arguments, struct load *ret_load)
{
    const bool is_too_new = !store->is_newest && load_has_producers(*arguments);
    struct load load = {.key = reader_sized(arguments)};
    const bool has_mode = parse_load_mode(reader_sized(arguments), &load.mode);
    load.form = load_form_named(reader_sized(arguments), &load.type);
    if (!has_mode || load.form == NULL ||
        !parse_expires(reader_sized(arguments), store->map.time_ms, &load.expires_ms)) {
        return fail_syntax(store);
    }
    load.elements = *arguments;
    if (is_too_new || !are_elements_sound(&load) ||
        (load.mode == LOAD_MORE && load.type == TYPE_STRING)) {
        return fail(store, "ERR the elements are not those of such a value");
    }
    *ret_load = load;
    return true;
}

/* ---- adding the elements ---- */

/* Creates or extends the value. Returns false after it has put an error. */
static bool add_elements(struct store *store, struct load *load)
{
    if (load->form->add == NULL) {
        return load->form->load(store, load);
    }
    struct collection collection = collection_new(load->type);
    collection.key = load->key;
    if (load->mode == LOAD_MORE && !open_collection(store, load->key, load->type, &collection)) {
        return false;
    }
    for (size_t i = 0; load->elements.left > 0; i++) {
        collection_prefetch_ahead(&collection, load->elements, load->form->width, i);
        load->form->add(store, &collection, &load->elements);
    }
    /* A key that exists keeps its expiry. */
    collection_create(&store->map, &collection, load->mode == LOAD_MORE ? 0 : load->expires_ms);
    return true;
}

/* ---- the call ---- */

/* Adds elements to the value of the key. Its expiry stays. */
static bool extend(struct store *store, struct load *load)
{
    struct item room;
    if (map_find(&store->map, load->key, &room) == NULL) {
        return fail(store, "ERR no such key");
    }
    event_begin(&store->map, "restore", "del", EVENT_GENERIC);
    event_silence(&store->map);
    return add_elements(store, load);
}

/* See load_use. */
static void restore_use(struct store *store, struct slice key)
{
    struct map *map = &store->map;
    const int64_t use = (int64_t)store->random;
    usage_note_gap(map);
    if (map->notes_usage) {
        usage_restore(map->usage, map_selected(map), key, use > 0 ? use - 1 : -1,
                      use < 0 ? -1 - use : -1);
    }
}

static void run(struct store *store, struct load *load)
{
    struct map *map = &store->map;
    struct item room;
    if (load->mode == LOAD_MORE) {
        if (extend(store, load)) {
            restore_use(store, load->key);
            reply_put_ok(&store->page);
        }
        return;
    }
    const struct item *item = map_find(map, load->key, &room);
    if (item != NULL && load->mode == LOAD_NEW) {
        (void)fail(store, load_busy_error);
        return;
    }
    const bool is_past = load->expires_ms != 0 && load->expires_ms <= map_expiry_time(map);
    const bool replaces = item != NULL;
    const unsigned old_type = replaces ? item->type : 0;
    if (replaces) {
        event_begin(map, NULL, is_past ? "del" : NULL, EVENT_GENERIC);
        map_delete(map, item);
    }
    event_begin(map, "restore", "del", EVENT_GENERIC);
    if (!is_past) {
        CHECK(add_elements(store, load));
        if (replaces) {
            event_overwritten(map, load->key, old_type, load->type);
        }
        restore_use(store, load->key);
    }
    reply_put_ok(&store->page);
}

void execute_load(struct store *store, struct reader *arguments, struct reply *reply)
{
    struct load load;
    /* Small elements take longer than this, and large ones less. */
    note_new_work(store, 16 * (uint64_t)arguments->left);
    if (!parse(store, arguments, &load)) {
        return;
    }
    if (load.form->prepare == NULL || load.form->prepare(store, &load, reply)) {
        run(store, &load);
    }
    buf_done(&load.prepared);
}
