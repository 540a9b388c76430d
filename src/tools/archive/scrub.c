#include "tools/archive/scrub.h"

#include "base/amounts.h"
#include "config/program/clock.h"
#include "tools/archive/checks.h"
#include "tools/archive/ranges.h"

enum {
    DIRECTORY_STEP_BYTES = 16 * 1024 * 1024,
    BUCKET_STEP_BYTES = 4 * 1024 * 1024, /* Downloads may cost money. */
    STEP_FILES_MAX = 32,
    HEADERS_NS_MAX = 2 * 1000 * 1000 * 1000, /* After a restart, all headers are unknown. */
};

static bool read_headers(struct catalog *catalog, struct backup_place *place)
{
    const uint64_t until_ns = clock_now_ns() + HEADERS_NS_MAX;
    for (size_t i = catalog->object_count; i > 0 && clock_now_ns() < until_ns; i--) {
        struct catalog_object *object = &catalog->objects[i - 1];
        struct archive_header header;
        if (object->has_header || object->problem != NULL) {
            continue;
        }
        const enum object_result result = check_header(object, place, &header);
        if (result == OBJECT_FAILED || (result == OBJECT_DONE && header.size != object->id.size &&
                                        !check_object(object, place))) {
            return false;
        }
    }
    return true;
}

static bool read_changed_backups(struct catalog *catalog, struct backup_place *place)
{
    for (size_t i = 0; i < catalog->backup_count; i++) {
        struct catalog_backup *backup = &catalog->backups[i];
        if (backup->has_changed && backup->has_facts && !check_backup(backup, place, NULL, NULL)) {
            return false;
        }
    }
    return true;
}

static bool read_next_file(struct scrub *scrub, struct catalog *catalog, struct backup_place *place)
{
    const size_t count = catalog->backup_count + catalog->object_count;
    CHECK(count > 0);
    const size_t at = scrub->position % count;
    scrub->position = at + 1;
    if (at >= catalog->backup_count) {
        struct catalog_object *object = &catalog->objects[at - catalog->backup_count];
        scrub->credit -= (int64_t)object->id.size;
        return check_object(object, place);
    }
    struct catalog_backup *backup = &catalog->backups[at];
    if (!backup->has_facts || !ranges_cover_backup(catalog, backup)) {
        return true;
    }
    scrub->credit -= (int64_t)backup->file.size;
    return check_backup(backup, place, NULL, NULL);
}

bool scrub_next(struct scrub *scrub, struct catalog *catalog, struct backup_place *place)
{
    const int64_t step = place->is_bucket ? BUCKET_STEP_BYTES : DIRECTORY_STEP_BYTES;
    const size_t count = least(catalog->backup_count + catalog->object_count, STEP_FILES_MAX);
    bool is_read = read_headers(catalog, place) && read_changed_backups(catalog, place);
    scrub->credit = step + (scrub->credit < 0 ? scrub->credit : 0);
    for (size_t i = 0; i < count && scrub->credit > 0 && is_read; i++) {
        is_read = read_next_file(scrub, catalog, place);
    }
    return is_read;
}
