/* The driver's controls for a simulated disk: settings, fault injection and disk images. */
#include "sim/world/sim_world.h"

#include "base/memory.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

enum { SEARCH_SIZE = 64 * 1024 };

const struct sim_disk_faults *sim_disk_get(const struct sim_host *host)
{
    return &host->disk_faults;
}

void sim_disk_set(struct sim_host *host, const struct sim_disk_faults *faults)
{
    CHECK((uint64_t)faults->keep_ppm + faults->torn_ppm + faults->garbage_ppm <= SIM_PPM);
    CHECK(faults->sector_size >= SIM_SECTOR_SIZE);
    CHECK((faults->sector_size & (faults->sector_size - 1)) == 0);
    CHECK(faults->memory.min_us <= faults->memory.mean_us);
    CHECK(faults->memory.mean_us <= faults->memory.max_us);
    CHECK(faults->device.min_us <= faults->device.mean_us);
    CHECK(faults->device.mean_us <= faults->device.max_us);
    host->disk_faults = *faults;
}

int sim_disk_make_path(struct sim_host *host, const char *path)
{
    char *part = memory_copy_string(path);
    int err = 0;
    for (char *at = part + 1; err == 0 && at[-1] != 0; at++) {
        if (*at != '/' && *at != 0) {
            continue;
        }
        char end = *at;
        *at = 0;
        err = sim_disk_make_directory(&host->disk, part);
        err = err == -EEXIST ? 0 : err;
        *at = end;
    }
    free(part);
    if (err == 0) {
        struct sim_inode *directory = NULL;
        err = sim_disk_open(&host->disk, path, IO_OPEN_DIRECTORY, &directory);
        if (err == 0) {
            sim_inode_unref(directory);
            sim_disk_sync_all(&host->disk);
        }
    }
    return err;
}

/* ---- damage ---- */

uint64_t sim_disk_damage(const struct sim_host *host)
{
    return host->disk.damage;
}

uint64_t sim_disk_used(const struct sim_host *host)
{
    return host->disk.pages_used * SIM_PAGE_SIZE;
}

struct search {
    const char *path;
    struct sim_inode *inode;
};

static bool search_path(void *context, const char *path, struct sim_inode *inode)
{
    struct search *search = context;
    search->inode = strcmp(path, search->path) == 0 ? inode : NULL;
    return search->inode != NULL;
}

/* Finds the durable file and checks that it contains the offset. */
static int find_file(struct sim_host *host, const char *path, uint64_t offset,
                     struct sim_inode **ret_inode)
{
    struct search search = {.path = path};
    sim_disk_visit(&host->disk, search_path, &search);
    if (search.inode == NULL) {
        return -ENOENT;
    }
    *ret_inode = search.inode;
    return offset < search.inode->content.size_at_rest ? 0 : -EINVAL;
}

int sim_disk_flip(struct sim_host *host, const char *path, uint64_t offset, unsigned bit)
{
    CHECK(bit < 8);
    struct sim_inode *inode = NULL;
    int err = find_file(host, path, offset, &inode);
    if (err == 0) {
        sim_page_cache_flip(&inode->content, offset, bit);
        host->disk.damage++;
        sim_fault(host->world, host, SIM_FAULT_BIT_ROT);
        SIM_TRACE(host->world, host, "bit %u of %s at %llu flips", bit, path,
                  (unsigned long long)offset);
    }
    return err;
}

struct bytes_search {
    struct slice bytes;
    char path[SIM_NAME_SIZE_MAX];
    uint64_t offset;
};

/* Reads parts that overlap, so that the bytes are found wherever they begin. */
static bool search_bytes(void *context, const char *path, struct sim_inode *inode)
{
    struct bytes_search *search = context;
    const size_t size = search->bytes.size + SEARCH_SIZE;
    uint8_t *part = memory_new(size, 1);
    const uint8_t *found = NULL;
    size_t there = size;
    for (uint64_t offset = 0; found == NULL && there == size; offset += SEARCH_SIZE) {
        there = sim_page_cache_read(&inode->content, offset, part, size);
        found = memmem(part, there, search->bytes.data, search->bytes.size);
        search->offset = found == NULL ? 0 : offset + (uint64_t)(found - part);
    }
    free(part);
    (void)snprintf(search->path, sizeof search->path, "%s", path);
    return found != NULL;
}

bool sim_disk_flip_bytes(struct sim_host *host, struct slice bytes)
{
    struct bytes_search search = {.bytes = bytes};
    sim_disk_visit(&host->disk, search_bytes, &search);
    return search.offset > 0 && sim_disk_flip(host, search.path, search.offset, 0) == 0;
}

int sim_disk_break(struct sim_host *host, const char *path, uint64_t offset)
{
    struct sim_inode *inode = NULL;
    int err = find_file(host, path, offset, &inode);
    if (err == 0) {
        sim_page_cache_break(&inode->content, offset);
        host->disk.damage++;
        sim_fault(host->world, host, SIM_FAULT_BROKEN_PAGE);
        SIM_TRACE(host->world, host, "the page of %s at %llu becomes unreadable", path,
                  (unsigned long long)offset);
    }
    return err;
}

static bool find_broken_page(void *context, const char *, struct sim_inode *inode)
{
    bool *is_found = context;
    *is_found |= sim_page_cache_is_broken(&inode->content, 0, inode->content.size);
    return *is_found;
}

bool sim_disk_has_broken_page(struct sim_host *host)
{
    bool is_found = false;
    sim_disk_visit(&host->disk, find_broken_page, &is_found);
    return is_found;
}

/* ---- other disks ---- */

struct sim_image {
    struct sim_disk disk;
};

void sim_disk_wipe(struct sim_host *host)
{
    CHECK(host->io == NULL);
    uint64_t damage = host->disk.damage;
    sim_disk_done(&host->disk);
    sim_disk_init(&host->disk);
    host->disk.damage = damage;
    host->mapped_generation++;
    sim_fault(host->world, host, SIM_FAULT_WIPE);
    SIM_TRACE(host->world, host, "its disk is wiped");
}

struct sim_image *sim_disk_snapshot(const struct sim_host *host)
{
    struct sim_image *image = memory_new(1, sizeof *image);
    sim_disk_copy_at_rest(&host->disk, &image->disk);
    return image;
}

void sim_image_free(struct sim_image *image)
{
    if (image != NULL) {
        sim_disk_done(&image->disk);
        free(image);
    }
}

void sim_disk_restore(struct sim_host *host, const struct sim_image *image)
{
    CHECK(host->io == NULL);
    uint64_t damage = host->disk.damage;
    sim_disk_done(&host->disk);
    sim_disk_copy_at_rest(&image->disk, &host->disk);
    host->disk.damage = damage;
    host->mapped_generation++;
    sim_fault(host->world, host, SIM_FAULT_RESTORE);
    SIM_TRACE(host->world, host, "its disk is replaced by an old copy");
}

void sim_disk_restore_files(struct sim_host *host, const struct sim_image *image)
{
    const uint64_t copies = host->disk.copies;
    sim_disk_restore(host, image);
    host->disk.copies += copies + 1;
}
