/* What a new directory does to a write that was sent. Each server stands for a shard. */
#include "client_world.h"

#include "base/memory.h"
#include "client/client.h"

#include <stdio.h>
#include <string.h>

enum { LAST = SERVERS_MAX - 1 };

static enum fate ignore_puts(struct world *world, struct server *server,
                             const struct command *command)
{
    world->leader = server->id;
    return is_put(command) ? FATE_IGNORE : FATE_REPLY;
}

/* Gives the client a directory in which one shard has all slots. */
static void learn(struct world *world, uint64_t id, size_t count, unsigned owner)
{
    struct shard_directory *directory = memory_new(1, sizeof *directory);
    directory->id = id;
    directory->count = count;
    memset(directory->owners, (int)owner, SLOTS);
    client_learn_shards(world->client, directory, 0);
    turn_for_ms(world, 100);
}

static void start_shards(struct world *world)
{
    char lists[SERVERS_MAX * ADDRESS_SIZE_MAX];
    start_servers(world, SERVERS_MAX);
    world->fate = ignore_puts;
    (void)snprintf(lists, sizeof lists, "127.0.0.1:%u/127.0.0.1:%u/127.0.0.1:%u",
                   world->servers[0].port - 1000U, world->servers[1].port - 1000U,
                   world->servers[2].port - 1000U);
    const struct kvapp_client_options options = {
        .cluster = lists, .timeout_ms = 60 * 1000, .share_loop_with = world->host};
    assert_int_equal(kvapp_client_new(&options, &world->client), 0);
}

static void await_puts(struct world *world, unsigned count)
{
    for (int i = 0; i < 500 && puts_seen(world) < count; i++) {
        turn_for_ms(world, 10);
    }
    assert_int_equal(puts_seen(world), count);
}

/* Without a directory, the client guesses that the last shard has the key. */
static void write_to_last_shard(struct world *world)
{
    static struct tracked write;
    track(world, &write, KVAPP_PUT, 2);
    assert_int_equal(slot_even_owner(key_slot(slice_of_string(write.key)), SERVERS_MAX), LAST);
    await_puts(world, 1);
}

static void a_write_leaves_a_shard_that_never_had_its_key(void **state)
{
    struct world *world = *state;
    start_shards(world);
    write_to_last_shard(world);
    learn(world, 1, SERVERS_MAX, 1);
    await_puts(world, 2);
}

static void a_write_stays_at_a_shard_that_the_directory_does_not_know(void **state)
{
    struct world *world = *state;
    start_shards(world);
    write_to_last_shard(world);
    learn(world, 1, SERVERS_MAX - 1, 1);
    assert_int_equal(puts_seen(world), 1);
}

static void the_directory_of_a_cancelled_first_split_is_ignored(void **state)
{
    struct world *world = *state;
    start_shards(world);
    learn(world, 1, SERVERS_MAX, LAST);
    write_to_last_shard(world);
    learn(world, 2, 1, 0);
    assert_int_equal(puts_seen(world), 1);
    assert_int_equal(world->client->shards->directory->id, 1);
    learn(world, 3, 2, 0); /* That of a restored cluster is taken. */
    assert_int_equal(world->client->shards->directory->id, 3);
}

int main(void)
{
    const struct CMUnitTest cases[] = {
        cmocka_unit_test(a_write_leaves_a_shard_that_never_had_its_key),
        cmocka_unit_test(a_write_stays_at_a_shard_that_the_directory_does_not_know),
        cmocka_unit_test(the_directory_of_a_cancelled_first_split_is_ignored),
    };
    return run_client_cases("client_shards", cases, sizeof cases / sizeof cases[0]);
}
