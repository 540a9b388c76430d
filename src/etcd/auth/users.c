#include "etcd/auth/users.h"

#include "etcd/etcd_front.h"
#include "etcd/state/auth.h"
#include "server/connections/front.h"

void etcd_users_done(struct front *front)
{
    elements_release(front->etcd->users.elements.root);
}

const struct items *etcd_users(struct front *front)
{
    struct items *users = &front->etcd->users;
    const struct map *map = view_map(front->node);
    /* A loaded snapshot may have the same users in another tree. The old tree is then freed. */
    if (map != NULL && auth_items(map)->elements.root != users->elements.root) {
        etcd_users_done(front);
        *users = *auth_items(map);
        elements_share(users->elements.root);
    }
    return users;
}
