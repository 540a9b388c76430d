/*
 * A file is an array of slots, one for each page. A slot has two pages: the cached one and the
 * durable one. A missing page means zeros, so a preallocated log segment takes no memory.
 *
 *     process ── write ──► cached page, changed sectors ── sync ──► durable page
 *                                                       ── power loss ──► decided for each sector
 *
 * Both pages can be the same memory. It is copied before one of them changes.
 *
 * Invariants: If a slot is not in `listed`, its pages are equal and no sector has changed. Bytes
 * after the end of the file are zero in both pages.
 */
#include "sim/world/sim_page_cache.h"

#include "base/amounts.h"
#include "base/assert.h"
#include "base/memory.h"

#include <stdlib.h>

enum { SECTORS = SIM_PAGE_SIZE / SIM_SECTOR_SIZE };

STATIC_CHECK(SECTORS == 8, "the sectors of a page fit the bits of a byte");

struct sim_slot {
    uint8_t *cached; /* the cached page; NULL: zeros */
    uint8_t *rest;   /* the durable page; NULL: zeros */
    uint8_t dirty;   /* one bit for each changed sector */
    bool listed;
    bool taken;  /* counts as used space */
    bool broken; /* unreadable */
};

static const uint8_t zeros[SIM_PAGE_SIZE];

static uint8_t *page_new(const uint8_t *bytes)
{
    uint8_t *page = memory_grow(NULL, SIM_PAGE_SIZE);
    memcpy(page, bytes == NULL ? zeros : bytes, SIM_PAGE_SIZE);
    return page;
}

/* Returns the page for writing. Copies the page first if the slot uses it as cached and as durable
 * page. */
static uint8_t *page_own(uint8_t **page, const uint8_t *other)
{
    if (*page == NULL || *page == other) {
        *page = page_new(*page);
    }
    return *page;
}

static uint8_t *cached_own(struct sim_slot *slot)
{
    return page_own(&slot->cached, slot->rest);
}

static uint8_t *rest_own(struct sim_slot *slot)
{
    return page_own(&slot->rest, slot->cached);
}

/* Makes `page` the cached and the durable page of the slot. */
static void slot_share(struct sim_slot *slot, uint8_t *page)
{
    uint8_t *other = page == slot->cached ? slot->rest : slot->cached;
    if (other != page) {
        free(other);
    }
    slot->cached = page;
    slot->rest = page;
}

void sim_page_cache_done(struct sim_page_cache *content)
{
    for (size_t i = 0; i < content->slot_count; i++) {
        slot_share(&content->slots[i], content->slots[i].rest);
        free(content->slots[i].rest);
    }
    free(content->slots);
    free(content->listed);
    *content = (struct sim_page_cache){0};
}

static void slots_grow(struct sim_page_cache *content, size_t count)
{
    if (count > content->slot_count) {
        size_t more = content->slot_count + content->slot_count / 2;
        size_t target = count > more ? count : more;
        content->slots = memory_grow(content->slots, target * sizeof *content->slots);
        memset(content->slots + content->slot_count, 0,
               (target - content->slot_count) * sizeof *content->slots);
        content->slot_count = target;
    }
}

static void slot_list(struct sim_page_cache *content, size_t index)
{
    struct sim_slot *slot = &content->slots[index];
    if (slot->listed) {
        return;
    }
    slot->listed = true;
    content->listed = memory_make_room(content->listed, content->listed_count,
                                       &content->listed_capacity, sizeof *content->listed);
    content->listed[content->listed_count++] = (uint32_t)index;
}

/* Returns a bit for each sector that contains bytes of [from, to) in a page. */
static uint8_t sectors_of(size_t from, size_t to)
{
    unsigned first = (unsigned)(from / SIM_SECTOR_SIZE);
    unsigned end = (unsigned)((to + SIM_SECTOR_SIZE - 1) / SIM_SECTOR_SIZE);
    return (uint8_t)((1u << end) - (1u << first));
}

/* ---- reading and writing ---- */

size_t sim_page_cache_read(const struct sim_page_cache *content, uint64_t offset, void *bytes,
                           size_t size)
{
    if (offset >= content->size) {
        return 0;
    }
    if (size > content->size - offset) {
        size = (size_t)(content->size - offset);
    }
    for (size_t done = 0; done < size;) {
        size_t index = (size_t)((offset + done) / SIM_PAGE_SIZE);
        size_t from = (size_t)((offset + done) % SIM_PAGE_SIZE);
        size_t count = SIM_PAGE_SIZE - from < size - done ? SIM_PAGE_SIZE - from : size - done;
        const uint8_t *page = index < content->slot_count ? content->slots[index].cached : NULL;
        memcpy((uint8_t *)bytes + done, (page == NULL ? zeros : page) + from, count);
        done += count;
    }
    return size;
}

static void write_page(struct sim_page_cache *content, size_t index, size_t from,
                       const uint8_t *bytes, size_t count)
{
    struct sim_slot *slot = &content->slots[index];
    if (slot->cached != NULL || memcmp(bytes, zeros, count) != 0) {
        memcpy(cached_own(slot) + from, bytes, count);
    }
    slot->dirty |= sectors_of(from, from + count);
    slot->broken = false;
    slot_list(content, index);
}

size_t sim_page_cache_write(struct sim_page_cache *content, uint64_t offset, const void *bytes,
                            size_t size, uint64_t *free_pages)
{
    size_t done = 0;
    while (done < size) {
        size_t index = (size_t)((offset + done) / SIM_PAGE_SIZE);
        size_t from = (size_t)((offset + done) % SIM_PAGE_SIZE);
        size_t count = SIM_PAGE_SIZE - from < size - done ? SIM_PAGE_SIZE - from : size - done;
        slots_grow(content, index + 1);
        if (!content->slots[index].taken) {
            if (*free_pages == 0) {
                break;
            }
            (*free_pages)--;
            content->slots[index].taken = true;
        }
        write_page(content, index, from, (const uint8_t *)bytes + done, count);
        done += count;
    }
    if (done > 0 && offset + done > content->size) {
        content->size = offset + done;
    }
    return done;
}

uint64_t sim_page_cache_pages(const struct sim_page_cache *content)
{
    uint64_t count = 0;
    for (size_t i = 0; i < content->slot_count; i++) {
        count += content->slots[i].taken;
    }
    return count;
}

/* ---- coming to rest ---- */

static void part_to_rest(struct sim_slot *to, const struct sim_slot *from, size_t at, size_t size)
{
    if (to->rest != from->cached) {
        memcpy(rest_own(to) + at, from->cached == NULL ? zeros : from->cached + at, size);
    }
}

static void sectors_to_rest(struct sim_slot *to, const struct sim_slot *from, uint8_t sectors)
{
    if (sectors == UINT8_MAX && to == from) {
        slot_share(to, to->cached);
        return;
    }
    for (size_t i = 0; i < SECTORS; i++) {
        if (sectors & (1u << i)) {
            part_to_rest(to, from, i * SIM_SECTOR_SIZE, SIM_SECTOR_SIZE);
        }
    }
}

/* Returns the changed sectors of a slot that contain bytes of [offset, end). */
static uint8_t dirty_within(const struct sim_page_cache *content, size_t index, uint64_t offset,
                            uint64_t end)
{
    uint64_t start = (uint64_t)index * SIM_PAGE_SIZE;
    uint64_t from = offset > start ? offset - start : 0;
    uint64_t to = end - start < SIM_PAGE_SIZE ? end - start : SIM_PAGE_SIZE;
    if (end <= start || from >= to) {
        return 0;
    }
    return content->slots[index].dirty & sectors_of((size_t)from, (size_t)to);
}

/* Simulates a sync that leaves out the changed sectors of the page `victim`, or writes them to
 * another page. */
static void sync_wrongly(struct sim_page_cache *content, size_t victim, uint8_t sectors,
                         enum sim_sync_fault fault, struct prng *prng)
{
    struct sim_slot *slot = &content->slots[victim];
    slot->dirty &= (uint8_t)~sectors;
    if (fault == SIM_SYNC_MISDIRECTS) {
        size_t pages = (size_t)((content->size + SIM_PAGE_SIZE - 1) / SIM_PAGE_SIZE);
        size_t other = (size_t)prng_between(prng, 0, pages - 1);
        sectors_to_rest(&content->slots[other], slot, sectors);
        slot_list(content, other);
    }
}

static void sync_slot(struct sim_page_cache *content, size_t index, uint64_t offset, uint64_t end)
{
    struct sim_slot *slot = &content->slots[index];
    uint8_t sectors = dirty_within(content, index, offset, end);
    sectors_to_rest(slot, slot, sectors);
    slot->dirty &= (uint8_t)~sectors;
}

/* Removes slots from the list whose pages are equal again. */
static void list_tidy(struct sim_page_cache *content)
{
    size_t kept = 0;
    for (size_t i = 0; i < content->listed_count; i++) {
        struct sim_slot *slot = &content->slots[content->listed[i]];
        const uint8_t *cached = slot->cached == NULL ? zeros : slot->cached;
        const uint8_t *rest = slot->rest == NULL ? zeros : slot->rest;
        if (slot->dirty != 0 || memcmp(cached, rest, SIM_PAGE_SIZE) != 0) {
            content->listed[kept++] = content->listed[i];
        } else {
            slot->listed = false;
        }
    }
    content->listed_count = kept;
}

bool sim_page_cache_sync(struct sim_page_cache *content, uint64_t offset, uint64_t size,
                         enum sim_sync_fault fault, struct prng *prng)
{
    CHECK(offset <= content->size);
    bool all = size == UINT64_MAX;
    uint64_t end = all || size > content->size - offset ? content->size : offset + size;
    size_t first = (size_t)(offset / SIM_PAGE_SIZE);
    size_t count = end > offset ? (size_t)((end - 1) / SIM_PAGE_SIZE) + 1 - first : 0;
    count = all ? content->listed_count : count;
    bool hit = false;
    if (fault != SIM_SYNC_GOOD && count > 0) {
        size_t draw = (size_t)prng_between(prng, 0, count - 1);
        size_t victim = all ? content->listed[draw] : first + draw;
        uint8_t sectors = dirty_within(content, victim, offset, end);
        hit = sectors != 0;
        if (hit) {
            sync_wrongly(content, victim, sectors, fault, prng);
        }
    }
    for (size_t i = 0; i < count; i++) {
        sync_slot(content, all ? content->listed[i] : first + i, offset, end);
    }
    if (all) {
        list_tidy(content);
    }
    content->size_at_rest = larger(content->size_at_rest, end);
    return hit;
}

void sim_page_cache_sync_failed(struct sim_page_cache *content, struct prng *prng)
{
    for (size_t i = 0; i < content->listed_count; i++) {
        struct sim_slot *slot = &content->slots[content->listed[i]];
        uint8_t kept = (uint8_t)prng_next(prng) & slot->dirty;
        sectors_to_rest(slot, slot, kept);
        slot->dirty = 0;
    }
    if (content->size > content->size_at_rest && prng_chance(prng, 1, 2)) {
        content->size_at_rest = content->size;
    }
}

void sim_page_cache_forget(struct sim_page_cache *content)
{
    for (size_t i = 0; i < content->listed_count; i++) {
        struct sim_slot *slot = &content->slots[content->listed[i]];
        for (unsigned sector = 0; sector < SECTORS && slot->cached != slot->rest; sector++) {
            size_t at = (size_t)sector * SIM_SECTOR_SIZE;
            if ((slot->dirty & (1u << sector)) == 0) {
                memcpy(cached_own(slot) + at, (slot->rest == NULL ? zeros : slot->rest) + at,
                       SIM_SECTOR_SIZE);
            }
        }
    }
    list_tidy(content);
}

/* ---- power loss ---- */

/* Tears a sector: the changed bytes are new up to a random position, then old or random. */
static void sector_torn(struct sim_slot *slot, unsigned sector, struct prng *prng)
{
    size_t at = (size_t)sector * SIM_SECTOR_SIZE;
    uint8_t *rest = rest_own(slot) + at;
    const uint8_t *cached = (slot->cached == NULL ? zeros : slot->cached) + at;
    size_t cut = (size_t)prng_between(prng, 0, SIM_SECTOR_SIZE);
    bool garbage = prng_chance(prng, 1, 2);
    for (size_t i = 0; i < SIM_SECTOR_SIZE; i++) {
        if (i < cut) {
            rest[i] = cached[i];
        } else if (garbage && rest[i] != cached[i]) {
            rest[i] = (uint8_t)prng_next(prng);
        }
    }
}

static void sector_garbage(struct sim_slot *slot, unsigned sector, struct prng *prng)
{
    uint8_t *rest = rest_own(slot) + (size_t)sector * SIM_SECTOR_SIZE;
    for (size_t i = 0; i < SIM_SECTOR_SIZE; i += 8) {
        put_u64(rest + i, prng_next(prng));
    }
}

static enum sim_fault sector_lose(struct sim_slot *slot, unsigned sector,
                                  const struct sim_disk_faults *faults, struct prng *prng)
{
    uint64_t draw = prng_between(prng, 0, SIM_PPM - 1);
    if (draw < faults->keep_ppm) {
        part_to_rest(slot, slot, (size_t)sector * SIM_SECTOR_SIZE, SIM_SECTOR_SIZE);
        return SIM_FAULT_SECTOR_KEPT;
    }
    draw -= faults->keep_ppm;
    if (draw < faults->torn_ppm) {
        sector_torn(slot, sector, prng);
        return SIM_FAULT_SECTOR_TORN;
    }
    draw -= faults->torn_ppm;
    if (draw < faults->garbage_ppm) {
        sector_garbage(slot, sector, prng);
        return SIM_FAULT_SECTOR_GARBAGE;
    }
    return SIM_FAULT_SECTOR_LOST;
}

/* Fills parts of a physical sector with random bytes, up to the end of the file, or makes the
 * sector unreadable. */
static void ruin(struct sim_page_cache *content, uint64_t start, uint64_t size, struct prng *prng)
{
    uint64_t end = start + size < content->size ? start + size : content->size;
    bool breaks = prng_chance(prng, 1, 4);
    for (uint64_t at = start; breaks && at < end; at += SIM_SECTOR_SIZE) {
        sim_page_cache_break(content, at);
    }
    for (uint64_t at = start; at < end; at += SIM_SECTOR_SIZE) {
        size_t index = (size_t)(at / SIM_PAGE_SIZE);
        if (prng_chance(prng, 1, 2) || index >= content->slot_count) {
            continue;
        }
        struct sim_slot *slot = &content->slots[index];
        sector_garbage(slot, (unsigned)(at % SIM_PAGE_SIZE / SIM_SECTOR_SIZE), prng);
        if (end - at < SIM_SECTOR_SIZE) {
            memset(slot->rest + end % SIM_PAGE_SIZE, 0, (size_t)(SIM_SECTOR_SIZE - (end - at)));
        }
        slot_list(content, index);
    }
}

/* Damages physical sectors with changes, each with the configured probability. A sector of several
 * pages gets more than one chance. */
static void ruin_some(struct sim_page_cache *content, const struct sim_disk_faults *faults,
                      struct prng *prng, struct sim_counters *counters)
{
    const uint64_t size = faults->sector_size;
    uint64_t last = UINT64_MAX;
    size_t count = content->listed_count;
    for (size_t i = 0; i < count * SECTORS && faults->ruin_ppm > 0; i++) {
        size_t index = content->listed[i / SECTORS];
        uint64_t offset = (uint64_t)index * SIM_PAGE_SIZE + i % SECTORS * SIM_SECTOR_SIZE;
        bool dirty = (content->slots[index].dirty & (1u << (i % SECTORS))) != 0;
        if (!dirty || offset / size == last) {
            continue;
        }
        last = offset / size;
        if (prng_between(prng, 0, SIM_PPM - 1) < faults->ruin_ppm) {
            ruin(content, last * size, size, prng);
            counters->faults[SIM_FAULT_SECTOR_RUINED]++;
        }
    }
}

static uint64_t size_after_loss(const struct sim_page_cache *content, struct prng *prng)
{
    uint64_t old = content->size_at_rest;
    uint64_t size = content->size;
    if (size <= old || prng_chance(prng, 1, 3)) {
        return old;
    }
    if (prng_chance(prng, 1, 2)) {
        return size;
    }
    uint64_t between = prng_between(prng, old, size) / SIM_SECTOR_SIZE * SIM_SECTOR_SIZE;
    return between > old ? between : old;
}

/* Fills the durable pages with zeros after the end of the file. */
static void zero_beyond(struct sim_page_cache *content, uint64_t size)
{
    size_t first = (size_t)(size / SIM_PAGE_SIZE);
    size_t from = (size_t)(size % SIM_PAGE_SIZE);
    for (size_t i = 0; i < content->listed_count; i++) {
        size_t index = content->listed[i];
        struct sim_slot *slot = &content->slots[index];
        if (index < first || slot->rest == NULL) {
            continue;
        }
        size_t start = index == first ? from : 0;
        slot->broken = slot->broken && start > 0;
        memset(rest_own(slot) + start, 0, SIM_PAGE_SIZE - start);
    }
    for (size_t i = first + (from != 0); i < content->slot_count; i++) {
        content->slots[i].taken = false;
    }
}

void sim_page_cache_power_loss(struct sim_page_cache *content, const struct sim_disk_faults *faults,
                               struct prng *prng, struct sim_counters *counters, uint64_t *damage)
{
    for (size_t i = 0; i < content->listed_count; i++) {
        struct sim_slot *slot = &content->slots[content->listed[i]];
        for (unsigned sector = 0; sector < SECTORS; sector++) {
            if (slot->dirty & (1u << sector)) {
                enum sim_fault fault = sector_lose(slot, sector, faults, prng);
                counters->faults[fault]++;
                *damage += fault == SIM_FAULT_SECTOR_GARBAGE;
            }
        }
    }
    ruin_some(content, faults, prng, counters);
    uint64_t size = size_after_loss(content, prng);
    if (size < content->size) {
        zero_beyond(content, size);
    }
    for (size_t i = 0; i < content->listed_count; i++) {
        struct sim_slot *slot = &content->slots[content->listed[i]];
        slot_share(slot, slot->rest);
        slot->dirty = 0;
        slot->listed = false;
    }
    content->listed_count = 0;
    content->size = size;
    content->size_at_rest = size;
}

/* ---- copies and damage ---- */

void sim_page_cache_copy_at_rest(const struct sim_page_cache *content,
                                 struct sim_page_cache *ret_copy)
{
    CHECK(ret_copy->slot_count == 0);
    slots_grow(ret_copy, content->slot_count);
    for (size_t i = 0; i < content->slot_count; i++) {
        const struct sim_slot *slot = &content->slots[i];
        if (slot->rest != NULL) {
            slot_share(&ret_copy->slots[i], page_new(slot->rest));
        }
        uint64_t start = (uint64_t)i * SIM_PAGE_SIZE;
        ret_copy->slots[i].broken = slot->broken;
        ret_copy->slots[i].taken = slot->taken && start < content->size_at_rest;
    }
    ret_copy->size = content->size_at_rest;
    ret_copy->size_at_rest = content->size_at_rest;
}

void sim_page_cache_flip(struct sim_page_cache *content, uint64_t offset, unsigned bit)
{
    CHECK(offset < content->size_at_rest);
    size_t index = (size_t)(offset / SIM_PAGE_SIZE);
    size_t at = (size_t)(offset % SIM_PAGE_SIZE);
    slots_grow(content, index + 1);
    struct sim_slot *slot = &content->slots[index];
    rest_own(slot)[at] ^= (uint8_t)(1u << bit);
    if ((slot->dirty & sectors_of(at, at + 1)) == 0) {
        cached_own(slot)[at] = slot->rest[at];
    }
}

void sim_page_cache_break(struct sim_page_cache *content, uint64_t offset)
{
    size_t index = (size_t)(offset / SIM_PAGE_SIZE);
    slots_grow(content, index + 1);
    content->slots[index].broken = true;
}

bool sim_page_cache_is_broken(const struct sim_page_cache *content, uint64_t offset, size_t size)
{
    uint64_t end = offset + size < content->size ? offset + size : content->size;
    for (uint64_t at = offset / SIM_PAGE_SIZE; at * SIM_PAGE_SIZE < end; at++) {
        if (at < content->slot_count && content->slots[at].broken) {
            return true;
        }
    }
    return false;
}
