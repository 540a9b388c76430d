/*
 * The file system of one simulated host. It keeps two trees of names, the tree that processes see
 * and the durable tree, and the changes between them. It models contents and errors, but no time.
 */
#ifndef SIM_WORLD_SIM_DISK_H
#define SIM_WORLD_SIM_DISK_H

#include "sim/world/sim_page_cache.h"

enum { SIM_DEPTH_MAX = 32, SIM_NAME_SIZE_MAX = 256 };

struct sim_inode;

struct sim_name {
    char *text;
    struct sim_inode *inode;
};

/* The names in a directory, sorted by text. */
struct sim_directory {
    struct sim_name *at;
    size_t count;
    size_t capacity;
};

/* A file or a directory. Names, pending changes and open files count as references. */
struct sim_inode {
    size_t references;
    bool directory;
    struct sim_directory names;         /* the names in a directory, as processes see them */
    struct sim_directory names_at_rest; /* the durable names in a directory */
    struct sim_page_cache content;      /* the content of a file */
    const void *locked_by;              /* only compared, never dereferenced */
    struct sim_disk *disk;
};

/* A change of names that is not durable yet. */
struct sim_change {
    struct sim_inode *from; /* NULL: no name is removed */
    char *from_text;
    struct sim_inode *to; /* NULL: no name is added */
    char *to_text;
    struct sim_inode *inode;
};

struct sim_disk {
    struct sim_inode *root;
    struct sim_change *changes; /* in the order in which they were made */
    size_t change_count;
    size_t change_capacity;
    uint64_t pages_used;
    uint64_t damage;
    uint64_t copies; /* how often sim_disk_restore_files has replaced the files */
};

void sim_disk_init(struct sim_disk *disk);
void sim_disk_done(struct sim_disk *disk);

/* Unless a comment says otherwise, these functions return 0 or a negative errno. */

/* Takes the flags of io_open. The caller gets a reference to *ret_inode. */
int sim_disk_open(struct sim_disk *disk, const char *path, unsigned flags,
                  struct sim_inode **ret_inode);
void sim_inode_unref(struct sim_inode *inode);
int sim_disk_rename(struct sim_disk *disk, const char *from, const char *to);
int sim_disk_unlink(struct sim_disk *disk, const char *path);
int sim_disk_make_directory(struct sim_disk *disk, const char *path);
/* Returns the number of names. */
int64_t sim_disk_list(struct sim_disk *disk, const char *path, struct buf *names);

/* Returns the number of bytes written, which is less than `size` if the files would need more than
 * `space` bytes (0: no limit). */
size_t sim_disk_write(struct sim_disk *disk, struct sim_inode *inode, uint64_t offset,
                      const void *bytes, size_t size, uint64_t space);

/* Makes the names of a directory durable, and also those of directories that share a rename with
 * it. */
void sim_disk_sync_names(struct sim_disk *disk, struct sim_inode *directory);
/* Makes all names and all files durable. */
void sim_disk_sync_all(struct sim_disk *disk);

/* Simulates a power loss: randomly keeps or discards each change that is not durable. No file may
 * be open. */
void sim_disk_power_loss(struct sim_disk *disk, const struct sim_disk_faults *faults,
                         struct prng *prng, struct sim_counters *counters);

/* Copies the durable state. *ret_copy need not be initialized. */
void sim_disk_copy_at_rest(const struct sim_disk *disk, struct sim_disk *ret_copy);

/* Calls `visit` for each durable file, sorted by path, until it returns true. */
typedef bool (*sim_visit_fn)(void *context, const char *path, struct sim_inode *inode);
void sim_disk_visit(struct sim_disk *disk, sim_visit_fn visit, void *context);

/* ---- sim_directory.c ---- */

/* Returns the inode with this name, or NULL. */
struct sim_inode *sim_directory_find(const struct sim_directory *names, const char *text);
/* Adds or replaces a name. */
void sim_directory_set(struct sim_directory *names, const char *text, struct sim_inode *inode);
/* Removes the name if it belongs to this inode. */
void sim_directory_remove(struct sim_directory *names, const char *text,
                          const struct sim_inode *inode);
void sim_directory_done(struct sim_directory *names);
/* Copies the names, not the inodes. *ret_copy must be empty. */
void sim_directory_copy(const struct sim_directory *names, struct sim_directory *ret_copy);

#endif
