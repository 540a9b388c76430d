#include "protocol/native/health_problem.h"

static const char *const names[HEALTH_PROBLEM_COUNT] = {
    [HEALTH_STARTING] = "starting",
    [HEALTH_STOPPING] = "stopping",
    [HEALTH_NO_MEMBER] = "no_member",
    [HEALTH_NO_LEADER] = "no_leader",
    [HEALTH_REPAIRING] = "repairing",
    [HEALTH_DISK_FULL] = "disk_full",
    [HEALTH_MEMORY_FULL] = "memory_full",
    [HEALTH_MEMORY_LOW] = "memory_low",
    [HEALTH_MEMBER_AWAY] = "member_away",
    [HEALTH_MEMBER_BEHIND] = "member_behind",
    [HEALTH_AUDIT] = "audit_waits",
    [HEALTH_LOG] = "log_waits",
    [HEALTH_CERTIFICATE] = "certificate",
    [HEALTH_OPEN] = "open",
    [HEALTH_NO_ADMIN] = "no_admin",
    [HEALTH_OTHER_CLUSTER] = "other_cluster",
    [HEALTH_BACKUP] = "backup_overdue",
    [HEALTH_HELD] = "held",
    [HEALTH_QUARANTINE] = "quarantine",
    [HEALTH_LINK_BROKEN] = "migration_broken",
    [HEALTH_LINK_SILENT] = "migration_silent",
    [HEALTH_ARCHIVE] = "archive_overdue",
    [HEALTH_ARCHIVE_GAP] = "archive_gap",
    [HEALTH_ARCHIVE_DAMAGED] = "archive_damaged",
    [HEALTH_PROTECTIONS] = "protections_differ",
    [HEALTH_INDEX_MEMORY] = "index_out_of_memory",
    [HEALTH_INDEX_BUILDING] = "index_building",
    [HEALTH_INDEX_KEYS] = "index_invalid_keys",
    [HEALTH_DIVERGED] = "diverged",
    [HEALTH_NO_REDUNDANCY] = "no_redundancy",
    [HEALTH_ONE_DATA_VOTER] = "one_data_voter",
    [HEALTH_SLOW_FAILOVER] = "slow_failover",
    [HEALTH_WITNESS_LEADS] = "witness_leading",
    [HEALTH_WITNESS_DAMAGED] = "witness_damaged",
    [HEALTH_WITNESS_DISK] = "witness_disk_low",
    [HEALTH_WITNESS_LEVEL] = "witness_level",
};

const char *health_problem_name(enum health_problem problem)
{
    return names[problem];
}
