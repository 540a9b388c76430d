/* Publishes libraries at shard 0, and installs them elsewhere: store/values/shared_libraries.h. */
#ifndef SCRIPTS_STATE_PUBLISH_H
#define SCRIPTS_STATE_PUBLISH_H

#include "base/bytes.h"

struct map;

/* An empty record publishes that the library was deleted. Unless it `replaces`, a shard keeps its
 * own library of this name. */
void library_publish(struct map *map, struct slice name, struct slice record, bool replaces);
void libraries_publish_flush(struct map *map);

/* Whether this is one of the latest libraries whose deletion was published. */
bool library_was_deleted(const struct map *map, struct slice name);

/* The hook `install_library` of store/feature.h. */
void library_install_published(struct map *map, struct slice key, bool was_loaded);

#endif
