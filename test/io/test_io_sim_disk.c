/* The disks of the simulated world: what a crash loses or keeps, and faults. */
#include "sim_cluster.h"

#include "base/memory.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

enum { SECTOR = SIM_SECTOR_SIZE, SECTORS = 64, SIZE = SECTORS * SECTOR };

static void set_keep(struct process *process, uint32_t keep_ppm, uint32_t torn_ppm,
                     uint32_t garbage_ppm)
{
    struct sim_disk_faults faults = *sim_disk_get(process->host);
    faults.keep_ppm = keep_ppm;
    faults.torn_ppm = torn_ppm;
    faults.garbage_ppm = garbage_ppm;
    sim_disk_set(process->host, &faults);
}

/* Creates a durable file of zeros. */
static struct io_file *durable_file(struct process *process, const char *path)
{
    static const uint8_t zeros[SIZE];
    struct io_file *file = process_open(process, path, IO_OPEN_CREATE);
    assert_int_equal(process_write(process, file, 0, zeros, SIZE, IO_WRITE_DURABLE), SIZE);
    process_sync_names(process, "/d");
    return file;
}

static void fill(uint8_t *bytes, uint8_t value)
{
    memset(bytes, value, SIZE);
}

/* Returns how many sectors contain only `value`. */
static size_t sectors_of(const uint8_t *bytes, uint8_t value)
{
    size_t count = 0;
    for (size_t i = 0; i < SECTORS; i++) {
        const uint8_t *at = bytes + i * SECTOR;
        count += at[0] == value && memcmp(at, at + 1, SECTOR - 1) == 0;
    }
    return count;
}

static void read_file(struct process *process, const char *path, uint8_t bytes[SIZE])
{
    struct io_file *file = process_open(process, path, IO_OPEN_READ_ONLY);
    assert_int_equal(process_read(process, file, 0, bytes, SIZE), SIZE);
    process_close(process, file);
}

static void power_cycle(struct process *process)
{
    process_crash(process, SIM_CRASH_POWER);
    process_boot(process);
}

/* ---- power ---- */

static void power_loss_decides_about_each_unsynced_sector(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(11, 1);
    struct process *process = &cluster->processes[0];
    uint8_t bytes[SIZE];
    set_keep(process, SIM_PPM / 2, 0, 0);
    struct io_file *file = durable_file(process, "/d/file");
    fill(bytes, 7);
    assert_int_equal(process_write(process, file, 0, bytes, SIZE, 0), SIZE);
    power_cycle(process);
    read_file(process, "/d/file", bytes);
    size_t kept = sectors_of(bytes, 7);
    assert_int_equal(kept + sectors_of(bytes, 0), SECTORS);
    assert_true(kept > SECTORS / 5 && kept < SECTORS * 4 / 5);
    const struct sim_counters *counters = sim_world_counters(cluster->world);
    assert_int_equal(counters->faults[SIM_FAULT_SECTOR_KEPT], kept);
    assert_int_equal(counters->faults[SIM_FAULT_SECTOR_LOST], SECTORS - kept);
    cluster_free(cluster);
}

static void power_loss_never_loses_synced_data(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 20; seed++) {
        struct cluster *cluster = cluster_new(seed, 1);
        struct process *process = &cluster->processes[0];
        uint8_t bytes[SIZE];
        set_keep(process, 100 * 1000, 800 * 1000, 100 * 1000);
        struct io_file *plain = durable_file(process, "/d/plain");
        struct io_file *durable = durable_file(process, "/d/durable");
        fill(bytes, 1);
        assert_int_equal(process_write(process, plain, 0, bytes, SIZE, 0), SIZE);
        assert_int_equal(process_sync(process, plain), 0);
        assert_int_equal(process_write(process, durable, 0, bytes, SIZE, IO_WRITE_DURABLE), SIZE);
        power_cycle(process);
        read_file(process, "/d/plain", bytes);
        assert_int_equal(sectors_of(bytes, 1), SECTORS);
        read_file(process, "/d/durable", bytes);
        assert_int_equal(sectors_of(bytes, 1), SECTORS);
        cluster_free(cluster);
    }
}

static void durable_write_makes_no_other_write_durable(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(12, 1);
    struct process *process = &cluster->processes[0];
    uint8_t bytes[SIZE];
    set_keep(process, 0, 0, 0);
    struct io_file *file = durable_file(process, "/d/file");
    fill(bytes, 3);
    assert_int_equal(process_write(process, file, 0, bytes, SIZE, 0), SIZE);
    fill(bytes, 4);
    assert_int_equal(process_write(process, file, 10 * SECTOR, bytes, 2 * SECTOR, IO_WRITE_DURABLE),
                     2 * SECTOR);
    power_cycle(process);
    read_file(process, "/d/file", bytes);
    assert_int_equal(sectors_of(bytes, 4), 2);
    assert_int_equal(sectors_of(bytes, 0), SECTORS - 2);
    cluster_free(cluster);
}

static void torn_sector_starts_with_new_bytes(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(13, 1);
    struct process *process = &cluster->processes[0];
    uint8_t bytes[SIZE];
    set_keep(process, 0, SIM_PPM, 0);
    struct io_file *file = durable_file(process, "/d/file");
    fill(bytes, 9);
    assert_int_equal(process_write(process, file, 0, bytes, SIZE, 0), SIZE);
    power_cycle(process);
    read_file(process, "/d/file", bytes);
    size_t mixed = SECTORS - sectors_of(bytes, 9) - sectors_of(bytes, 0);
    assert_true(mixed > SECTORS / 2);
    size_t begun = 0;
    for (size_t i = 0; i < SECTORS; i++) {
        begun += bytes[i * SECTOR] == 9;
    }
    assert_true(begun > SECTORS / 2);
    cluster_free(cluster);
}

/* Synced bytes that were not written again stay as they are, even in a torn sector. */
static void torn_sector_keeps_its_synced_bytes(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 50; seed++) {
        struct cluster *cluster = cluster_new(seed, 1);
        struct process *process = &cluster->processes[0];
        uint8_t bytes[SIZE];
        set_keep(process, 0, SIM_PPM, 0);
        struct io_file *file = durable_file(process, "/d/file");
        assert_int_equal(process_write(process, file, 0, "synced", 6, IO_WRITE_DURABLE), 6);
        assert_int_equal(process_write(process, file, 6, "not synced", 10, 0), 10);
        power_cycle(process);
        read_file(process, "/d/file", bytes);
        assert_memory_equal(bytes, "synced", 6);
        cluster_free(cluster);
    }
}

static void random_sectors_count_as_damage(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(14, 1);
    struct process *process = &cluster->processes[0];
    uint8_t bytes[SIZE];
    set_keep(process, 0, 0, SIM_PPM);
    struct io_file *file = durable_file(process, "/d/file");
    assert_int_equal(process_write(process, file, 5 * SECTOR + 7, "x", 1, 0), 1);
    power_cycle(process);
    read_file(process, "/d/file", bytes);
    assert_int_equal(sectors_of(bytes, 0), SECTORS - 1);
    assert_int_equal(sim_disk_damage(process->host), 1);
    cluster_free(cluster);
}

static void unsynced_growth_may_be_lost(void **state)
{
    (void)state;
    size_t old = 0;
    size_t whole = 0;
    size_t part = 0;
    for (uint64_t seed = 0; seed < 60; seed++) {
        struct cluster *cluster = cluster_new(seed, 1);
        struct process *process = &cluster->processes[0];
        uint8_t bytes[SIZE];
        struct io_file *file = durable_file(process, "/d/file");
        fill(bytes, 5);
        assert_int_equal(process_write(process, file, SIZE, bytes, SIZE, 0), SIZE);
        power_cycle(process);
        file = process_open(process, "/d/file", 0);
        int64_t size = process_size(process, file);
        assert_true(size >= SIZE && size <= 2 * (int64_t)SIZE);
        old += size == SIZE;
        whole += size == 2 * (int64_t)SIZE;
        part += size > SIZE && size < 2 * (int64_t)SIZE;
        /* The data after the end of the file is lost for good. */
        uint8_t one = 0;
        assert_int_equal(process_write(process, file, 2 * (uint64_t)SIZE, "z", 1, 0), 1);
        if (size < 2 * (int64_t)SIZE) {
            assert_int_equal(process_read(process, file, 2 * (uint64_t)SIZE - 1, &one, 1), 1);
            assert_int_equal(one, 0);
        }
        cluster_free(cluster);
    }
    assert_true(old > 5);
    assert_true(whole > 5);
    assert_true(part > 5);
}

static void killed_process_leaves_the_page_cache(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(15, 1);
    struct process *process = &cluster->processes[0];
    uint8_t bytes[SIZE];
    struct io_file *file = process_open(process, "/d/file", IO_OPEN_CREATE);
    assert_int_equal(io_lock(process->io, file), 0);
    fill(bytes, 8);
    assert_int_equal(process_write(process, file, 0, bytes, SIZE, 0), SIZE);
    process_crash(process, SIM_CRASH_KILL);
    process_boot(process);
    read_file(process, "/d/file", bytes);
    assert_int_equal(sectors_of(bytes, 8), SECTORS);
    file = process_open(process, "/d/file", 0);
    assert_int_equal(io_lock(process->io, file), 0);
    /* It still is not on the disk. */
    set_keep(process, 0, 0, 0);
    power_cycle(process);
    if (process_has(process, "/d/file")) {
        file = process_open(process, "/d/file", 0);
        int64_t size = process_read(process, file, 0, bytes, SIZE);
        for (int64_t i = 0; i < size; i++) {
            assert_int_equal(bytes[i], 0);
        }
    }
    cluster_free(cluster);
}

static void write_in_flight_at_a_crash_may_leave_a_prefix(void **state)
{
    (void)state;
    size_t none = 0;
    size_t some = 0;
    for (uint64_t seed = 0; seed < 40; seed++) {
        struct cluster *cluster = cluster_new(seed, 1);
        struct process *process = &cluster->processes[0];
        uint8_t bytes[SIZE];
        struct io_file *file = durable_file(process, "/d/file");
        fill(bytes, 6);
        struct iovec part = {.iov_base = bytes, .iov_len = SIZE};
        struct file_request waited;
        io_write(process->io, file_request(&waited), file, 0, &part, 1, IO_WRITE_DURABLE);
        process_crash(process, SIM_CRASH_KILL);
        assert_true(waited.done);
        assert_int_equal(waited.result, -EIO);
        process_boot(process);
        read_file(process, "/d/file", bytes);
        size_t there = 0;
        while (there < SIZE && bytes[there] == 6) {
            there++;
        }
        for (size_t i = there; i < SIZE; i++) {
            assert_int_equal(bytes[i], 0);
        }
        none += there == 0;
        some += there > 0 && there < SIZE;
        cluster_free(cluster);
    }
    assert_true(none > 5);
    assert_true(some > 5);
}

/* ---- names ---- */

static void file_without_a_synced_name_may_vanish_with_its_content(void **state)
{
    (void)state;
    size_t there = 0;
    for (uint64_t seed = 0; seed < 40; seed++) {
        struct cluster *cluster = cluster_new(seed, 1);
        struct process *process = &cluster->processes[0];
        struct io_file *file = process_open(process, "/d/file", IO_OPEN_CREATE);
        assert_int_equal(process_write(process, file, 0, "abc", 3, IO_WRITE_DURABLE), 3);
        power_cycle(process);
        if (process_has(process, "/d/file")) {
            char bytes[3];
            file = process_open(process, "/d/file", 0);
            assert_int_equal(process_read(process, file, 0, bytes, 3), 3);
            assert_memory_equal(bytes, "abc", 3);
            there++;
        }
        cluster_free(cluster);
    }
    assert_true(there > 5 && there < 35);
}

/* A new version is written next to the old one and renamed to its name. After the crash, one of
 * them is there. */
static void rename_without_directory_sync_may_be_lost(void **state)
{
    (void)state;
    size_t renamed = 0;
    for (uint64_t seed = 0; seed < 60; seed++) {
        struct cluster *cluster = cluster_new(seed, 1);
        struct process *process = &cluster->processes[0];
        bool synced = seed % 3 == 0;
        struct io_file *old = process_open(process, "/d/file", IO_OPEN_CREATE);
        assert_int_equal(process_write(process, old, 0, "old", 3, IO_WRITE_DURABLE), 3);
        process_sync_names(process, "/d");
        struct io_file *new = process_open(process, "/d/new", IO_OPEN_CREATE);
        assert_int_equal(process_write(process, new, 0, "new", 3, IO_WRITE_DURABLE), 3);
        assert_int_equal(process_rename(process, "/d/new", "/d/file"), 0);
        if (synced) {
            process_sync_names(process, "/d");
        }
        power_cycle(process);
        char bytes[3];
        struct io_file *file = process_open(process, "/d/file", 0);
        assert_int_equal(process_read(process, file, 0, bytes, 3), 3);
        bool is_new = memcmp(bytes, "new", 3) == 0;
        assert_true(is_new || memcmp(bytes, "old", 3) == 0);
        assert_true(is_new || !synced);
        assert_true(!is_new || !process_has(process, "/d/new"));
        renamed += is_new && !synced;
        cluster_free(cluster);
    }
    assert_true(renamed > 2 && renamed < 38);
}

/* Returns how often a later change of names survives although an earlier one does not. */
static size_t later_without_earlier(bool any_names)
{
    size_t count = 0;
    for (uint64_t seed = 0; seed < 60; seed++) {
        struct cluster *cluster = cluster_new(seed, 1);
        struct process *process = &cluster->processes[0];
        struct sim_disk_faults faults = *sim_disk_get(process->host);
        faults.any_names = any_names;
        sim_disk_set(process->host, &faults);
        process_close(process, process_open(process, "/d/1", IO_OPEN_CREATE));
        process_close(process, process_open(process, "/d/2", IO_OPEN_CREATE));
        power_cycle(process);
        count += process_has(process, "/d/2") && !process_has(process, "/d/1");
        cluster_free(cluster);
    }
    return count;
}

static void names_are_lost_in_order_or_as_any_subset(void **state)
{
    (void)state;
    assert_int_equal(later_without_earlier(false), 0);
    assert_true(later_without_earlier(true) > 5);
}

static void unsynced_unlink_may_come_back(void **state)
{
    (void)state;
    size_t back = 0;
    for (uint64_t seed = 0; seed < 40; seed++) {
        struct cluster *cluster = cluster_new(seed, 1);
        struct process *process = &cluster->processes[0];
        process_close(process, durable_file(process, "/d/file"));
        assert_int_equal(process_unlink(process, "/d/file"), 0);
        assert_false(process_has(process, "/d/file"));
        power_cycle(process);
        back += process_has(process, "/d/file");
        cluster_free(cluster);
    }
    assert_true(back > 5 && back < 35);
}

static void sync_of_a_directory_includes_the_other_end_of_a_rename(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 20; seed++) {
        struct cluster *cluster = cluster_new(seed, 1);
        struct process *process = &cluster->processes[0];
        struct file_request waited;
        io_make_directory(process->io, file_request(&waited), "/d/below");
        assert_true(cluster_run_until(cluster, &waited.done));
        process_sync_names(process, "/d");
        process_close(process, process_open(process, "/d/below/a", IO_OPEN_CREATE));
        assert_int_equal(process_rename(process, "/d/below/a", "/d/b"), 0);
        process_sync_names(process, "/d");
        power_cycle(process);
        assert_true(process_has(process, "/d/b"));
        assert_false(process_has(process, "/d/below/a"));
        cluster_free(cluster);
    }
}

/* ---- errors ---- */

static void failed_sync_loses_data_that_the_next_one_does_not_write(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(16, 1);
    struct process *process = &cluster->processes[0];
    uint8_t bytes[SIZE];
    set_keep(process, SIM_PPM, 0, 0);
    struct io_file *file = durable_file(process, "/d/file");
    struct sim_disk_faults faults = *sim_disk_get(process->host);
    fill(bytes, 2);
    assert_int_equal(process_write(process, file, 0, bytes, SIZE, 0), SIZE);
    faults.sync_error_ppm = SIM_PPM;
    sim_disk_set(process->host, &faults);
    assert_int_equal(process_sync(process, file), -EIO);
    faults.sync_error_ppm = 0;
    sim_disk_set(process->host, &faults);
    assert_int_equal(process_sync(process, file), 0);
    read_file(process, "/d/file", bytes);
    assert_int_equal(sectors_of(bytes, 2), SECTORS);
    power_cycle(process);
    read_file(process, "/d/file", bytes);
    assert_true(sectors_of(bytes, 2) < SECTORS);
    assert_true(sectors_of(bytes, 2) > 0);
    cluster_free(cluster);
}

static void read_and_write_errors_have_the_configured_frequency(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(17, 1);
    struct process *process = &cluster->processes[0];
    struct io_file *file = durable_file(process, "/d/file");
    struct sim_disk_faults faults = *sim_disk_get(process->host);
    faults.read_error_ppm = SIM_PPM / 4;
    faults.write_error_ppm = SIM_PPM / 4;
    sim_disk_set(process->host, &faults);
    unsigned reads = 0;
    unsigned writes = 0;
    uint8_t byte = 0;
    for (int i = 0; i < 400; i++) {
        int64_t read = process_read(process, file, 0, &byte, 1);
        int64_t written = process_write(process, file, 0, &byte, 1, 0);
        assert_true(read == 1 || read == -EIO);
        assert_true(written == 1 || written == -EIO);
        reads += read < 0;
        writes += written < 0;
    }
    assert_true(reads > 60 && reads < 140);
    assert_true(writes > 60 && writes < 140);
    const struct sim_counters *counters = sim_world_counters(cluster->world);
    assert_int_equal(counters->faults[SIM_FAULT_READ_ERROR], reads);
    assert_int_equal(counters->faults[SIM_FAULT_WRITE_ERROR], writes);
    cluster_free(cluster);
}

static void full_disk_works_again_with_more_space(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(18, 1);
    struct process *process = &cluster->processes[0];
    uint8_t bytes[SIZE];
    fill(bytes, 1);
    struct sim_disk_faults faults = *sim_disk_get(process->host);
    faults.space = 2 * SIZE;
    sim_disk_set(process->host, &faults);
    struct io_file *file = durable_file(process, "/d/file");
    assert_int_equal(process_write(process, file, SIZE, bytes, SIZE, 0), SIZE);
    assert_int_equal(process_write(process, file, 2 * (uint64_t)SIZE, "x", 1, 0), -ENOSPC);
    /* Existing data can be overwritten. */
    assert_int_equal(process_write(process, file, 0, bytes, SIZE, IO_WRITE_DURABLE), SIZE);
    faults.space = 3 * SIZE;
    sim_disk_set(process->host, &faults);
    assert_int_equal(process_write(process, file, 2 * (uint64_t)SIZE, "x", 1, 0), 1);
    process_close(process, file);
    faults.space = 4096;
    sim_disk_set(process->host, &faults);
    assert_int_equal(process_unlink(process, "/d/file"), 0);
    process_sync_names(process, "/d");
    file = process_open(process, "/d/other", IO_OPEN_CREATE);
    assert_int_equal(process_write(process, file, 0, "x", 1, 0), 1);
    cluster_free(cluster);
}

static void stopped_disk_continues_later(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(19, 1);
    struct process *process = &cluster->processes[0];
    struct io_file *file = durable_file(process, "/d/file");
    struct file_request waited;
    struct iovec part = {.iov_base = "x", .iov_len = 1};
    sim_disk_stall(process->host, UINT64_MAX);
    io_write(process->io, file_request(&waited), file, 0, &part, 1, IO_WRITE_DURABLE);
    cluster_run(cluster, 60 * (uint64_t)SECOND);
    assert_false(waited.done);
    sim_disk_stall(process->host, 0);
    cluster_run(cluster, SECOND / 10);
    assert_true(waited.done);
    assert_int_equal(waited.result, 1);
    sim_disk_stall(process->host, sim_world_now(cluster->world) + SECOND);
    uint64_t before_us = sim_world_now(cluster->world);
    assert_int_equal(process_sync(process, file), 0);
    assert_true(sim_world_now(cluster->world) - before_us >= SECOND);
    cluster_free(cluster);
}

static void only_reads_can_be_stopped(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(20, 1);
    struct process *process = &cluster->processes[0];
    struct io_file *file = durable_file(process, "/d/file");
    assert_int_equal(process_write(process, file, 0, "x", 1, 0), 1);
    struct file_request waited;
    char byte = 0;
    sim_disk_stall_reads(process->host, UINT64_MAX);
    io_read(process->io, file_request(&waited), file, 0, &byte, 1);
    assert_int_equal(process_write(process, file, 1, "y", 1, IO_WRITE_DURABLE), 1);
    assert_int_equal(process_sync(process, file), 0);
    cluster_run(cluster, 60 * (uint64_t)SECOND);
    assert_false(waited.done);
    sim_disk_stall_reads(process->host, 0);
    cluster_run(cluster, SECOND / 10);
    assert_true(waited.done);
    assert_int_equal(byte, 'x');
    cluster_free(cluster);
}

/* ---- damage ---- */

/* Writes with one fault and returns what a reboot shows. */
static void write_with_fault(uint32_t lost_ppm, uint32_t misdirect_ppm, uint8_t bytes[SIZE])
{
    struct cluster *cluster = cluster_new(21, 1);
    struct process *process = &cluster->processes[0];
    struct io_file *file = durable_file(process, "/d/file");
    struct sim_disk_faults faults = *sim_disk_get(process->host);
    faults.lost_write_ppm = lost_ppm;
    faults.misdirect_ppm = misdirect_ppm;
    sim_disk_set(process->host, &faults);
    fill(bytes, 4);
    assert_int_equal(process_write(process, file, SIZE / 2, bytes, 4096, IO_WRITE_DURABLE), 4096);
    assert_int_equal(sim_disk_damage(process->host), 1);
    read_file(process, "/d/file", bytes);
    assert_int_equal(sectors_of(bytes, 4), 8);
    power_cycle(process);
    read_file(process, "/d/file", bytes);
    cluster_free(cluster);
}

static void lost_and_misdirected_writes_show_only_later(void **state)
{
    (void)state;
    uint8_t bytes[SIZE];
    write_with_fault(SIM_PPM, 0, bytes);
    assert_int_equal(sectors_of(bytes, 0), SECTORS);
    write_with_fault(0, SIM_PPM, bytes);
    assert_int_equal(sectors_of(bytes, 4), 8);
    assert_int_equal(bytes[SIZE / 2], 0);
}

static void flipped_bit_is_read_at_once_and_later(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(22, 1);
    struct process *process = &cluster->processes[0];
    uint8_t bytes[SIZE];
    process_close(process, durable_file(process, "/d/file"));
    assert_int_equal(sim_disk_flip(process->host, "/d/absent", 0, 0), -ENOENT);
    assert_int_equal(sim_disk_flip(process->host, "/d/file", SIZE, 0), -EINVAL);
    assert_int_equal(sim_disk_flip(process->host, "/d/file", 1000, 3), 0);
    read_file(process, "/d/file", bytes);
    assert_int_equal(bytes[1000], 8);
    power_cycle(process);
    read_file(process, "/d/file", bytes);
    assert_int_equal(bytes[1000], 8);
    assert_int_equal(sim_disk_damage(process->host), 1);
    cluster_free(cluster);
}

static void unreadable_page_works_after_a_write(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(24, 1);
    struct process *process = &cluster->processes[0];
    uint8_t bytes[SIZE];
    struct io_file *file = durable_file(process, "/d/file");
    assert_int_equal(sim_disk_break(process->host, "/d/file", 5000), 0);
    assert_int_equal(process_read(process, file, 0, bytes, SIZE), -EIO);
    assert_int_equal(process_read(process, file, 0, bytes, 4096), 4096);
    assert_int_equal(process_read(process, file, 8192, bytes, 4096), 4096);
    process_close(process, file);
    power_cycle(process);
    file = process_open(process, "/d/file", 0);
    assert_int_equal(process_read(process, file, 4096, bytes, 1), -EIO);
    assert_int_equal(process_write(process, file, 4096, "abc", 3, IO_WRITE_DURABLE), 3);
    assert_int_equal(process_read(process, file, 0, bytes, SIZE), SIZE);
    process_close(process, file);
    cluster_free(cluster);
}

static void power_loss_can_damage_a_physical_sector_with_new_data(void **state)
{
    (void)state;
    size_t ruined = 0;
    for (uint64_t seed = 0; seed < 40; seed++) {
        struct cluster *cluster = cluster_new(seed, 1);
        struct process *process = &cluster->processes[0];
        uint8_t bytes[SIZE];
        set_keep(process, 0, 0, 0);
        struct sim_disk_faults faults = *sim_disk_get(process->host);
        faults.sector_size = 8192;
        faults.ruin_ppm = SIM_PPM;
        sim_disk_set(process->host, &faults);
        struct io_file *file = durable_file(process, "/d/file");
        /* in the second of four physical sectors */
        assert_int_equal(process_write(process, file, 9000, "abc", 3, 0), 3);
        power_cycle(process);
        file = process_open(process, "/d/file", 0);
        memset(bytes, 0, sizeof bytes);
        assert_int_equal(process_read(process, file, 0, bytes, 8192), 8192);
        assert_int_equal(process_read(process, file, 16384, bytes + 16384, 16384), 16384);
        assert_int_equal(sectors_of(bytes, 0), SECTORS);
        bool readable = process_read(process, file, 8192, bytes + 8192, 8192) == 8192;
        ruined += !readable || sectors_of(bytes, 0) < SECTORS;
        process_close(process, file);
        cluster_free(cluster);
    }
    assert_true(ruined > 30);
}

static void old_disk_can_be_put_back(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(24, 1);
    struct process *process = &cluster->processes[0];
    uint8_t bytes[SIZE];
    struct io_file *file = durable_file(process, "/d/file");
    struct sim_image *image = sim_disk_snapshot(process->host);
    fill(bytes, 1);
    assert_int_equal(process_write(process, file, 0, bytes, SIZE, IO_WRITE_DURABLE), SIZE);
    process_crash(process, SIM_CRASH_POWER);
    for (int i = 0; i < 2; i++) {
        sim_disk_restore(process->host, image);
        process_boot(process);
        read_file(process, "/d/file", bytes);
        assert_int_equal(sectors_of(bytes, 0), SECTORS);
        file = process_open(process, "/d/file", 0);
        fill(bytes, 1);
        assert_int_equal(process_write(process, file, 0, bytes, SIZE, IO_WRITE_DURABLE), SIZE);
        process_crash(process, SIM_CRASH_POWER);
    }
    sim_image_free(image);
    sim_disk_wipe(process->host);
    process_boot(process);
    assert_int_equal(process_open_result(process, "/d", IO_OPEN_DIRECTORY), -ENOENT);
    cluster_free(cluster);
}

/* ---- the file system ---- */

static void paths_are_walked_as_unix_does(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(25, 1);
    struct process *process = &cluster->processes[0];
    process_close(process, durable_file(process, "/d/file"));
    assert_int_equal(process_open_result(process, "d/../d/./file", 0), 0);
    assert_int_equal(process_open_result(process, "//d//file", 0), 0);
    assert_int_equal(process_open_result(process, "/", IO_OPEN_DIRECTORY), 0);
    assert_int_equal(process_open_result(process, "", 0), -ENOENT);
    assert_int_equal(process_open_result(process, "/d/file/x", IO_OPEN_CREATE), -ENOTDIR);
    assert_int_equal(process_open_result(process, "/absent/x", IO_OPEN_CREATE), -ENOENT);
    assert_int_equal(process_open_result(process, "/d", 0), -EISDIR);
    assert_int_equal(process_rename(process, "/d", "/d/e"), -EINVAL);
    assert_int_equal(process_rename(process, "/d/file", "/d"), -EISDIR);
    assert_int_equal(process_unlink(process, "/d"), -EISDIR);
    struct file_request waited;
    io_make_directory(process->io, file_request(&waited), "/absent/x");
    assert_true(cluster_run_until(cluster, &waited.done));
    assert_int_equal(waited.result, -ENOENT);
    cluster_free(cluster);
}

static void unlinked_file_lives_until_it_is_closed(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(26, 1);
    struct process *process = &cluster->processes[0];
    struct io_file *file = durable_file(process, "/d/file");
    assert_int_equal(process_unlink(process, "/d/file"), 0);
    process_sync_names(process, "/d");
    assert_int_equal(process_write(process, file, 0, "still", 5, 0), 5);
    char bytes[5];
    assert_int_equal(process_read(process, file, 0, bytes, 5), 5);
    assert_memory_equal(bytes, "still", 5);
    process_close(process, file);
    cluster_free(cluster);
}

int main(void)
{
    const struct CMUnitTest cases[] = {
        cmocka_unit_test(power_loss_decides_about_each_unsynced_sector),
        cmocka_unit_test(power_loss_never_loses_synced_data),
        cmocka_unit_test(durable_write_makes_no_other_write_durable),
        cmocka_unit_test(torn_sector_starts_with_new_bytes),
        cmocka_unit_test(torn_sector_keeps_its_synced_bytes),
        cmocka_unit_test(random_sectors_count_as_damage),
        cmocka_unit_test(unsynced_growth_may_be_lost),
        cmocka_unit_test(killed_process_leaves_the_page_cache),
        cmocka_unit_test(write_in_flight_at_a_crash_may_leave_a_prefix),
        cmocka_unit_test(file_without_a_synced_name_may_vanish_with_its_content),
        cmocka_unit_test(rename_without_directory_sync_may_be_lost),
        cmocka_unit_test(names_are_lost_in_order_or_as_any_subset),
        cmocka_unit_test(unsynced_unlink_may_come_back),
        cmocka_unit_test(sync_of_a_directory_includes_the_other_end_of_a_rename),
        cmocka_unit_test(failed_sync_loses_data_that_the_next_one_does_not_write),
        cmocka_unit_test(read_and_write_errors_have_the_configured_frequency),
        cmocka_unit_test(full_disk_works_again_with_more_space),
        cmocka_unit_test(stopped_disk_continues_later),
        cmocka_unit_test(only_reads_can_be_stopped),
        cmocka_unit_test(lost_and_misdirected_writes_show_only_later),
        cmocka_unit_test(flipped_bit_is_read_at_once_and_later),
        cmocka_unit_test(unreadable_page_works_after_a_write),
        cmocka_unit_test(power_loss_can_damage_a_physical_sector_with_new_data),
        cmocka_unit_test(old_disk_can_be_put_back),
        cmocka_unit_test(paths_are_walked_as_unix_does),
        cmocka_unit_test(unlinked_file_lives_until_it_is_closed),
    };
    return cmocka_run_group_tests_name("io_sim_disk", cases, NULL, NULL);
}
