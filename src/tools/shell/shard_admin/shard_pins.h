/* The command `shard pins`, and the prefix rules in the other subcommands of `shard`. An *edit* is
 * a word and a prefix, each with its size, as KV.PIN takes them. */
#ifndef TOOLS_SHELL_SHARD_ADMIN_SHARD_PINS_H
#define TOOLS_SHELL_SHARD_ADMIN_SHARD_PINS_H

#include "base/pins.h"
#include "tools/shell/commands.h"

#define PINS_USAGE " [apply | cancel | {pin|spread|loose|remove PREFIX}...]"

enum { SHOWN_KEY_SIZE = 200 };

/* What KV.PINS returns. */
struct pins_report {
    struct pins pins;
    size_t shard_count;
    uint64_t key_count;    /* in database 0 of this shard */
    uint64_t pinned_count; /* of them, after the change */
    bool moves_keys;       /* The change affects placements. */
    bool has_affected_key; /* whose placement would change */
    char affected_key[SHOWN_KEY_SIZE];
};

enum exit_status shard_pins_run(struct cli *cli, const struct cli_call *call);

/* Asks a leader what would happen if the rules in `added` were added. They may be NULL. */
int pins_ask(struct kvapp_client *client, const struct pin_rules *added,
             struct pins_report *ret_report);

/* Adds rules in a cluster that has no shards, or that is not assembled yet. */
int pins_add(struct kvapp_client *client, const struct pin_rules *added);

/* Reads --pin, --spread and --loose. `present` are the rules of the cluster. */
enum exit_status pins_read_options(struct cli *cli, const struct options *options,
                                   const struct pin_rules *present, struct pin_rules *ret_added);
bool pins_have_options(const struct options *options);

/* Adds to `rules` those that fit. */
void pin_rules_merge(struct pin_rules *rules, const struct pin_rules *added);

/* Prints an indented line for each rule. */
void pins_print(FILE *out, const struct pin_rules *rules);
/* Prints a sentence with the share of the pinned keys. */
void pins_print_share(FILE *out, const struct pins_report *report);
json_t *pins_json(struct output *output, const struct pin_rules *rules);

#endif
