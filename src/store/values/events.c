#include "store/values/events.h"

#include "store/values/map.h"
#include "store/values/value_kind.h"

static const char letters[] = "KEg$lshzxetndoc";

enum {
    /* what the letter A stands for */
    EVENTS_ALL = EVENT_GENERIC | EVENT_STRING | EVENT_LIST | EVENT_SET | EVENT_HASH |
                 EVENT_SORTED_SET | EVENT_EXPIRED | EVENT_EVICTED | EVENT_STREAM | EVENT_MODULE,
};

/* ---- letters ---- */

bool event_classes_parse(struct slice text, uint32_t *ret_classes)
{
    uint32_t classes = 0;
    for (size_t i = 0; i < text.size; i++) {
        const char *at = text.data[i] == '\0' ? NULL : strchr(letters, text.data[i]);
        if (at == NULL && text.data[i] != 'A') {
            return false;
        }
        classes |= at == NULL ? (uint32_t)EVENTS_ALL : UINT32_C(1) << (at - letters);
    }
    *ret_classes = classes;
    return true;
}

void event_classes_format(uint32_t classes, struct buf *out)
{
    const bool has_all = (classes & EVENTS_ALL) == EVENTS_ALL;
    if (has_all) {
        buf_put_u8(out, 'A');
    }
    /* Redis puts K and E last. */
    static const char order[] = "g$lshzxetdnocKE";
    for (const char *at = order; *at != '\0'; at++) {
        const uint32_t class = UINT32_C(1) << (strchr(letters, *at) - letters);
        if ((classes & class) != 0 && !(has_all && (class & EVENTS_ALL) != 0)) {
            buf_put_u8(out, (uint8_t)*at);
        }
    }
}

/* ---- noting ---- */

void event_begin(struct map *map, const char *written, const char *deleted, enum event_class class)
{
    map->event = (struct event_names){.written = written, .deleted = deleted, .class = class};
}

void event_rename(struct map *map, const char *written)
{
    map->event.written = written != NULL ? written : map->event.written;
    map->event.is_silent = written == NULL;
}

void event_silence(struct map *map)
{
    map->event.is_silent = true;
}

void event_note(struct map *map, enum event_class class, const char *name, struct slice key)
{
    if ((map->notify & class) != 0 && name != NULL && map_is_for_clients(map)) {
        struct buf *events = &map->journal.sections[JOURNAL_EVENTS];
        buf_put_u8(events, map_selected(map));
        buf_put_sized(events, slice_of_string(name));
        buf_put_sized(events, key);
    }
}

void event_written(struct map *map, unsigned type, struct slice key, bool is_new)
{
    const enum event_class class = value_kind(type)->event_class;
    if (is_new && !map->event.is_replacing) {
        event_note(map, EVENT_NEW, "new", key);
    }
    if (!map->event.is_silent) {
        event_note(map, map->event.class != 0 ? map->event.class : class, map->event.written, key);
    }
}

void event_overwritten(struct map *map, struct slice key, unsigned before, unsigned type)
{
    event_note(map, EVENT_OVERWRITTEN, "overwritten", key);
    if ((before & ITEM_TYPE) != (type & ITEM_TYPE)) {
        event_note(map, EVENT_TYPE_CHANGED, "type_changed", key);
    }
}

static void note_deleted(struct map *map, struct slice key)
{
    const bool is_by_server = (map->event.class & (EVENT_EXPIRED | EVENT_EVICTED)) != 0;
    const enum event_class class = is_by_server ? map->event.class : EVENT_GENERIC;
    if (!map->event.is_silent && !map->event.is_replacing) {
        event_note(map, class, map->event.deleted, key);
    }
}

void events_on_write(struct map *map, const struct map_write *write, struct buf *section)
{
    (void)section; /* Commands also call event_note. */
    if (map->notify == 0) {
        return;
    }
    if (write->kind == MAP_PUT || write->kind == MAP_UPDATED) {
        event_written(map, write->type, write->key, write->is_new);
    } else if (write->kind == MAP_DELETED) {
        note_deleted(map, write->key);
    }
}
