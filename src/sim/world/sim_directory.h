/* The names of one simulated directory, sorted. Each name has a reference to its inode. */
#ifndef SIM_WORLD_SIM_DIRECTORY_H
#define SIM_WORLD_SIM_DIRECTORY_H

#include "sim/world/sim_disk.h"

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
