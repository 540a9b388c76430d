/*
 * Changes of the users and settings, and the check that an acknowledged one is in every shard. A
 * user is created once and deleted at most once, and each value of the setting is written once, so
 * a state shows which changes it has.
 */
#include "sim/shards/run.h"

#include "sim/redis/replies.h"
#include "store/values/map.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    CHANGES_MAX = 1000,
    USERS_MAX = 63,
    SETTING_BASE = 100, /* plus the number of the change; the default is lower */
    LARGE_SEEDS = 32,   /* In one of so many seeds, the users need several pages. */
    LARGE_USERS = 11,
    LARGE_RULES = LIMIT(30, 1),
    RULE_SIZE = LIMIT(1000, 100),
};

enum change_kind { CREATE, DELETE, CONFIGURE };

struct change {
    enum change_kind kind;
    unsigned user;
    uint64_t began_step;
    uint64_t acknowledged_step; /* 0: the change need not be in force */
    bool is_refused;
};

struct users {
    struct change changes[CHANGES_MAX + 1]; /* by number, from 1 */
    size_t count;
    unsigned user_count;
    /* A bit for each user that */
    uint64_t required;                   /* must exist, */
    uint64_t forbidden;                  /* or must not. */
    uint64_t seen[SIMULATED_SHARDS_MAX]; /* the same for those that a shard has ever had */
    uint64_t configured_step; /* when the newest acknowledged CONFIG SET began; 0: there is none */
};

static void put_large_rules(struct buf *words)
{
    char rule[RULE_SIZE];
    memset(rule, 'k', sizeof rule);
    rule[0] = '~';
    for (int i = 0; i < LARGE_RULES; i++) {
        rule[1] = (char)('A' + i % 26);
        rule[2] = (char)('A' + i / 26);
        buf_put_sized(words, slice_of(rule, sizeof rule));
    }
}

static struct change draw_change(struct sharded *run, enum change_kind last_kind)
{
    struct users *users = run->users;
    const uint64_t kind = sharded_draw(run, CREATE, last_kind);
    if (kind == DELETE && users->required != 0) {
        unsigned user = (unsigned)sharded_draw(run, 0, users->user_count - 1);
        while ((users->required >> user & 1) == 0) {
            user = (user + 1) % users->user_count;
        }
        users->required &= ~(UINT64_C(1) << user);
        return (struct change){.kind = DELETE, .user = user};
    }
    return kind != CONFIGURE && users->user_count < USERS_MAX
               ? (struct change){.kind = CREATE, .user = users->user_count++}
               : (struct change){.kind = CONFIGURE};
}

size_t users_begin(struct sharded *run, bool may_configure, struct buf *words)
{
    struct users *users = run->users;
    if (users->count >= (run->simulation.healed ? CHANGES_MAX : CHANGES_MAX / 2) ||
        (!may_configure && users->user_count == USERS_MAX)) {
        return 0;
    }
    const bool is_large = run->simulation.options->seed % LARGE_SEEDS == 0 &&
                          __builtin_popcountll(users->required) < LARGE_USERS;
    struct change *change = &users->changes[++users->count];
    *change = draw_change(run, is_large ? CREATE : may_configure ? CONFIGURE : DELETE);
    change->began_step = run->simulation.step;
    char text[64];
    if (change->kind == CONFIGURE) {
        (void)snprintf(text, sizeof text, "config set lfu-log-factor %zu",
                       SETTING_BASE + users->count);
    } else {
        (void)snprintf(text, sizeof text, "acl %s user%02u",
                       change->kind == CREATE ? "setuser" : "deluser", change->user);
    }
    redis_put_words(words, "%s", text);
    if (is_large && change->kind == CREATE) {
        put_large_rules(words);
    }
    SIMULATION_TRACE(&run->simulation, "clients", "change %zu: %s", users->count, text);
    return users->count;
}

/* ---- replies ---- */

static void check_all(struct sharded *run)
{
    for (unsigned shard = 0; shard < run->count; shard++) {
        users_check(run, run->current[shard]);
    }
}

void users_acknowledged(struct sharded *run, size_t number)
{
    struct users *users = run->users;
    struct change *change = &users->changes[number];
    SIMULATION_TRACE(&run->simulation, "clients", "change %zu is acknowledged", number);
    run->has_changed_users |= change->began_step > run->probe_step;
    for (unsigned shard = 1; change->kind == CREATE && shard < run->count; shard++) {
        if ((users->seen[shard] >> change->user & 1) == 0) {
            simulation_fail(&run->simulation, "users",
                            "user%02u is acknowledged, but has never reached shard %u",
                            change->user, shard);
        }
    }
    /* Like its keys, the last changes of a shard 0 that is given up may be lost. While two groups
     * have another shard, either may confirm a change. */
    if (run->renewed == 0 || change->began_step <= run->renewed_step ||
        (run->replaced != NULL && run->replaced->shard == run->renewed)) {
        return;
    }
    simulation_reached(&run->simulation, REACHED_SHARD_USERS);
    change->acknowledged_step = run->simulation.step;
    if (change->kind == CREATE) {
        users->required |= UINT64_C(1) << change->user;
    } else if (change->kind == DELETE) {
        users->forbidden |= UINT64_C(1) << change->user;
    } else if (change->began_step > users->configured_step) {
        users->configured_step = change->began_step;
    }
    check_all(run);
}

void users_refused(struct sharded *run, size_t number)
{
    struct users *users = run->users;
    struct change *change = &users->changes[number];
    SIMULATION_TRACE(&run->simulation, "clients", "change %zu is refused", number);
    change->is_refused = true;
    if (change->kind == CREATE) {
        users->forbidden |= UINT64_C(1) << change->user;
    } else if (change->kind == DELETE) {
        users->required |= UINT64_C(1) << change->user;
    }
    check_all(run);
}

/* ---- states ---- */

struct shared_view users_view(const struct sharded *run, const struct map *map)
{
    struct shared_view view = {.setting = map->settings[SETTING_LFU_LOG_FACTOR].number};
    for (unsigned user = 0; user < run->users->user_count; user++) {
        const char name[] = {'u', 's', 'e', 'r', (char)('0' + user / 10), (char)('0' + user % 10)};
        struct item room;
        if (map_find_stored(map, USERS_DATABASE, slice_of(name, sizeof name), &room) != NULL) {
            view.users |= UINT64_C(1) << user;
        }
    }
    return view;
}

static bool may_have_setting(const struct users *users, int64_t setting)
{
    if (setting <= SETTING_BASE) {
        return users->configured_step == 0;
    }
    const struct change *change = &users->changes[setting - SETTING_BASE];
    return !change->is_refused &&
           (change->acknowledged_step == 0 || change->acknowledged_step >= users->configured_step);
}

void users_inherit(struct sharded *run, unsigned shard, const struct map *map)
{
    run->users->seen[shard] |= run->users->seen[map->shard.number] | users_view(run, map).users;
}

void users_check(struct sharded *run, const struct group *group)
{
    struct users *users = run->users;
    users->seen[group->shard] |= group->shared.users;
    const uint64_t missing = users->required & ~group->shared.users;
    const uint64_t extra = users->forbidden & group->shared.users;
    if (!group->is_ready || group != run->current[group->shard]) {
        return;
    }
    if (missing != 0 || extra != 0) {
        simulation_fail(&run->simulation, "users", "shard %u serves %s user%02d", group->shard,
                        missing != 0 ? "without the acknowledged" : "with the deleted or refused",
                        __builtin_ctzll(missing != 0 ? missing : extra));
    } else if (!may_have_setting(users, group->shared.setting)) {
        simulation_fail(&run->simulation, "users",
                        "shard %u serves with the overwritten or refused setting %" PRId64,
                        group->shard, group->shared.setting);
    }
}

void users_new(struct sharded *run)
{
    run->users = arena_new(&run->simulation.arena, 1, sizeof *run->users);
}
