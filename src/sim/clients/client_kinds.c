/*
 * What the features add to the simulator. No other general file of src/sim names a feature, so with
 * KVAPP_CORE_ONLY the simulator links without them, and runs only its native clients.
 */
#include "sim/clients/client_kinds.h"

#ifdef KVAPP_CORE_ONLY

const struct simulated_features simulated_features = {};

#else

#include "sim/redis/pressure/pressure.h"
#include "sim/shards/run.h"

extern const struct client_kind cache_kind, change_kind, collection_kind, document_kind, etcd_kind,
    generated_kind, job_kind, large_message_kind, lease_kind, lock_kind, login_kind, migration_kind,
    pressure_kind, redis_kind, replica_kind, rights_kind, script_kind, search_kind,
    subscription_kind, upload_kind;

/*
 * The groups of a stage are created and started from top to bottom, so moving a row changes every
 * run. Entries are offered from bottom to top, because the first two kinds report any Redis command
 * that they have not sent.
 */
static const struct kind_row rows[] = {
    {&redis_kind, .network = 3, .is_mortal = true},
    {&collection_kind, .network = 4, .is_mortal = true},
    {&subscription_kind, .network = 5, .percent = 20},
    {&script_kind, .network = 6, .percent = 30},
    {&rights_kind, .network = 7, .percent = 15},
    {&change_kind, .network = 9, .percent = 10, .begins_early = true},
    {&upload_kind, .network = 17, .percent = 12},
    {&job_kind, .network = 23, .stage = STAGE_CRASH_FAULTS, .percent = 15, .skips_calm = true},
    {&generated_kind, .network = 18, .stage = STAGE_CRASH_FAULTS, .skips_calm = true},
    /* No run may have two of the next three kinds: each claims all of etcd's entries. */
    {&etcd_kind, .network = 20, .period = 13, .remainder = 12, .skips_calm = true},
    {&lock_kind, .network = 22, .period = 13, .remainder = 6, .skips_calm = true},
    {&lease_kind, .network = 29, .period = 13, .remainder = 3, .skips_calm = true},
    {&login_kind, .network = 21, .period = 7, .remainder = 6, .skips_calm = true},
    {&large_message_kind, .network = 19, .percent = 8, .skips_calm = true},
    {&cache_kind, .network = 12, .stage = STAGE_MEMORY_FAULTS},
    {&migration_kind, .network = 24, .stage = STAGE_CRASH_FAULTS, .period = 22, .remainder = 21,
     .skips_calm = true},
    {&document_kind, .network = 28, .stage = STAGE_CRASH_FAULTS, .skips_calm = true},
    /* The replica must see every entry, so kinds that intercept entries belong above it. */
    {&search_kind, .network = 30, .stage = STAGE_CRASH_FAULTS, .percent = 80, .skips_calm = true},
    {&replica_kind, .network = 25, .stage = STAGE_CRASH_FAULTS, .period = 11, .remainder = 10,
     .skips_calm = true},
    {&pressure_kind, .network = 27, .stage = STAGE_CRASH_FAULTS, .is_pressure = true},
};

const struct simulated_features simulated_features = {
    .rows = rows,
    .row_count = sizeof rows / sizeof rows[0],
    .choose_pressure = pressure_choose,
    .simulate_shards = sharded_simulate,
};

#endif
