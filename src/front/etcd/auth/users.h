/* A frozen copy of etcd's users, so that permissions can be checked in every turn. */
#ifndef FRONT_ETCD_AUTH_USERS_H
#define FRONT_ETCD_AUTH_USERS_H

#include "state/tree/items.h"

struct front;

/* Returns the users (state/etcd/auth.h), even while an entry is suspended or a snapshot is being
 * loaded. They are valid until the next entry is applied. */
const struct items *etcd_users(struct front *front);

void etcd_users_done(struct front *front);

#endif
