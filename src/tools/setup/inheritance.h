/* What the files of `kvapp init --restore` take from the administrator's directory. Functions of
 * type int return an exit status. */
#ifndef TOOLS_SETUP_INHERITANCE_H
#define TOOLS_SETUP_INHERITANCE_H

#include "tools/setup/cluster_directory.h"

/* Takes the options of the newest data member's file, and the additional names in the newest
 * certificate. Raises *ret_highest to the highest number of a file. */
int inheritance_take_options(struct cluster_directory *directory, struct option_set *options,
                             uint64_t *ret_highest);

/* Adds `highest` to all ids, unless they are above it already. */
void inheritance_raise_ids(struct listed_member *servers, size_t count, uint64_t highest);

/* Returns the number of shards that the administrator's file will list, or 0 for a single list. The
 * backup decides on the shards, but only listed ones can be restored one by one and assembled. */
unsigned inheritance_guess_shards(const struct options *options, const char *admin_path);

/* Adds the revoked keys and the changed users to the comments of new files. Unless `user` is NULL,
 * the restore also makes it an administrator whose password has this hash. */
int inheritance_take_withdrawals(struct cluster_directory *directory, const char *user,
                                 const char *hash);

#endif
