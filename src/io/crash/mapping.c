/*
 * Memory that outlives the process (io/crash.h). A store into a mapped file blocks while its volume
 * is frozen, so the memory is a page in /dev/shm, which a thread copies to the file.
 *
 * The next process prefers that page. If the page is gone, as after Docker has restarted the
 * container, it uses the file, which is up to date only if it was sealed.
 *
 *     OPEN ◄──► WANTED ──► SEALING ──► SEALED ──► OPENING ──► OPEN
 *
 * Only the thread writes the file. It makes an ordinary copy before it leaves WANTED, so it blocks
 * there if the volume is frozen, and the seal can still be canceled.
 */
#include "io/crash.h"

#include "base/assert.h"
#include "base/hash.h"
#include "base/memory.h"
#include "io/background_thread.h"
#include "io/posix.h"
#include "io/posix_file.h"
#include "io/posix_groups.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

struct page {
    uint8_t bytes[IO_MAPPING_SIZE_MAX];
    uint64_t token; /* random for each process; ties the file to its shared memory */
    uint64_t is_sealed;
};

enum seal { SEAL_OPEN, SEAL_WANTED, SEAL_SEALING, SEAL_SEALED, SEAL_OPENING };

struct mirror {
    int file;
    int memory;
    char *path;
    char memory_path[64];
    struct background_thread thread;
    sem_t wake;
    atomic_int seal; /* enum seal */
    atomic_bool is_stopping;
    struct page saved; /* the content of the file; belongs to the thread */
};

static bool read_page(int fd, struct page *ret_page)
{
    return pread(fd, ret_page, sizeof *ret_page, 0) == (ssize_t)sizeof *ret_page;
}

static bool write_page(int fd, const struct page *page)
{
    errno = ENOSPC; /* for a short write */
    return pwrite(fd, page, sizeof *page, 0) == (ssize_t)sizeof *page;
}

/* ---- copying to the file ---- */

static bool advance(struct mirror *mirror, int from, int to)
{
    return atomic_compare_exchange_strong(&mirror->seal, &from, to);
}

static void save(struct mirror *mirror, bool is_sealed)
{
    struct page page;
    const bool is_read = read_page(mirror->memory, &page);
    page.is_sealed = is_sealed;
    if (is_read &&
        (memcmp(&page, &mirror->saved, sizeof page) == 0 || write_page(mirror->file, &page))) {
        mirror->saved = page;
    } else if (mirror->saved.is_sealed) {
        (void)unlink(mirror->path); /* Or the next process would trust outdated bytes. */
    }
}

static void *run_mirror(void *context)
{
    struct mirror *mirror = context;
    while (!mirror->is_stopping) {
        struct timespec until;
        (void)clock_gettime(CLOCK_REALTIME, &until);
        until.tv_sec++;
        (void)sem_timedwait(&mirror->wake, &until);
        const int seal = mirror->seal;
        if (seal != SEAL_SEALED) {
            save(mirror, false);
        }
        if (seal == SEAL_OPENING) {
            (void)advance(mirror, SEAL_OPENING, SEAL_OPEN);
        } else if (seal == SEAL_WANTED && advance(mirror, SEAL_WANTED, SEAL_SEALING)) {
            save(mirror, true);
            (void)advance(mirror, SEAL_SEALING, SEAL_SEALED);
        }
    }
    save(mirror, true);
    return NULL;
}

/* Polls, because a signal handler cannot wait for a semaphore. */
static bool wait_for(struct mirror *mirror, int seal, uint32_t wait_ms)
{
    for (uint32_t ms = 0; ms < wait_ms && mirror->seal != seal; ms++) {
        (void)poll(NULL, 0, 1);
    }
    return mirror->seal == seal;
}

void io_mapping_save_soon(const struct io_mapping *mapping)
{
    struct mirror *mirror = mapping->backend;
    if (mirror != NULL) {
        (void)sem_post(&mirror->wake);
    }
}

void io_mapping_seal(const struct io_mapping *mapping, uint32_t wait_ms)
{
    struct mirror *mirror = mapping->backend;
    if (mirror != NULL) {
        mirror->seal = SEAL_WANTED;
        io_mapping_save_soon(mapping);
        (void)wait_for(mirror, SEAL_SEALED, wait_ms);
    }
}

bool io_mapping_unseal(const struct io_mapping *mapping, uint32_t wait_ms)
{
    struct mirror *mirror = mapping->backend;
    if (mirror == NULL) {
        return true;
    }
    if (advance(mirror, SEAL_WANTED, SEAL_OPEN) || advance(mirror, SEAL_SEALING, SEAL_OPENING) ||
        advance(mirror, SEAL_SEALED, SEAL_OPENING)) {
        io_mapping_save_soon(mapping);
    }
    return wait_for(mirror, SEAL_OPEN, wait_ms);
}

/* ---- opening and closing ---- */

static uint64_t generation_of(const struct stat *file)
{
    char boot_id[FILE_TEXT_MAX];
    return posix_read_text("/proc/sys/kernel/random", "boot_id", boot_id)
               ? hash_bytes_seeded(boot_id, strlen(boot_id), file->st_ino) | 1
               : 0;
}

/* Any user can create files in /dev/shm. If the page there is unusable, private memory has to do.
 */
static int open_memory(const char *path)
{
    struct stat status;
    const int fd = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (fd >= 0) {
        if (fstat(fd, &status) == 0 && status.st_uid == geteuid() && status.st_nlink == 1 &&
            posix_fallocate(fd, 0, sizeof(struct page)) == 0) {
            return fd;
        }
        (void)close(fd);
    }
    return memfd_create("kvapp", MFD_CLOEXEC);
}

/* Reads the previous process's bytes into `saved`. Returns false if they may be outdated. */
static bool load(struct mirror *mirror)
{
    struct page page;
    if (read_page(mirror->file, &mirror->saved) && read_page(mirror->memory, &page) &&
        page.token != 0 && page.token == mirror->saved.token) {
        /* An older version may have taken over the file, which then has another id. */
        const size_t id_size = sizeof(uint64_t);
        memcpy(mirror->saved.bytes + id_size, page.bytes + id_size, sizeof page.bytes - id_size);
        return true;
    }
    return mirror->saved.is_sealed != 0;
}

static void mirror_free(struct mirror *mirror, void *bytes)
{
    if (bytes != MAP_FAILED) {
        (void)munmap(bytes, sizeof(struct page));
    }
    if (mirror->memory >= 0) {
        (void)unlink(mirror->memory_path);
        (void)close(mirror->memory);
    }
    if (mirror->file >= 0) {
        (void)close(mirror->file);
    }
    (void)sem_destroy(&mirror->wake);
    free(mirror->path);
    free(mirror);
}

int posix_map(struct io *io, const char *path, size_t size, struct io_mapping *ret_mapping)
{
    CHECK(size <= IO_MAPPING_SIZE_MAX);
    struct mirror *mirror = memory_new(1, sizeof *mirror);
    struct io_mapping mapping = {.bytes = MAP_FAILED, .size = size, .backend = mirror};
    struct stat file = {0};
    (void)sem_init(&mirror->wake, 0, 0);
    mirror->path = memory_copy_string(path);
    mirror->memory = -1;
    mirror->file = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (mirror->file >= 0 && fstat(mirror->file, &file) == 0) {
        mapping.generation = generation_of(&file);
        (void)snprintf(mirror->memory_path, sizeof mirror->memory_path, "/dev/shm/kvapp-%jx-%jx",
                       (uintmax_t)file.st_dev, (uintmax_t)file.st_ino);
        mirror->memory = open_memory(mirror->memory_path);
    }
    if (mirror->memory >= 0) {
        mapping.is_outdated = !load(mirror);
        mirror->saved.token = posix_random(io) | 1;
        mirror->saved.is_sealed = true;
        mirror->seal = SEAL_SEALED; /* Keeps the thread idle until the bytes are initialized. */
        if (write_page(mirror->memory, &mirror->saved)) {
            mapping.bytes = mmap(NULL, sizeof(struct page), PROT_READ | PROT_WRITE, MAP_SHARED,
                                 mirror->memory, 0);
        }
    }
    const int err =
        mapping.bytes == MAP_FAILED
            ? -errno
            : background_thread_start(&mirror->thread, THREAD_STACK_SMALL, run_mirror, mirror);
    if (err != 0) {
        (void)unlink(path);
        mirror_free(mirror, mapping.bytes);
        return err;
    }
    *ret_mapping = mapping;
    return 0;
}

void posix_unmap(struct io *, struct io_mapping *mapping)
{
    struct mirror *mirror = mapping->backend;
    mirror->is_stopping = true;
    (void)sem_post(&mirror->wake);
    (void)pthread_join(mirror->thread.id, NULL);
    mirror_free(mirror, mapping->bytes);
}
