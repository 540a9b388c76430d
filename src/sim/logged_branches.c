#include "sim/logged_branches.h"

#include <string.h>

void logged_branches_count(struct simulation *simulation, const char *line)
{
    static const struct {
        const char *words;
        enum reached_branch branch;
    } branches[] = {
        {"pre-candidate -> follower", REACHED_PRE_VOTE_YIELDED},
        {"no server won the election", REACHED_SPLIT_VOTE},
        {"leader -> follower: server", REACHED_DEPOSED},
        {"leader -> follower: no quorum", REACHED_QUORUM_LOST},
        {"leader -> follower: the disk has not", REACHED_DISK_LOST},
        {"so that it reconnects", REACHED_SILENT},
        {"keys loaded from the snapshot", REACHED_RESTORED},
        {"a crash left an incomplete write", REACHED_TORN_TAIL},
        {"is no longer retained for node", REACHED_LOG_GIVEN_UP},
        {"the disk is full", REACHED_DISK_FULL},
        {"discarding the old snapshots", REACHED_LOG_DISCARDED},
        {"memory is available again after", REACHED_NO_MEMORY},
        {"log and snapshots were moved to", REACHED_SET_ASIDE},
        {"this server started from a copy", REACHED_COPY_STARTED},
        {"a majority has confirmed node", REACHED_COPY_CONFIRMED},
        {"has recovered its lost entries", REACHED_REPAIRED},
        {"has a different data directory than before", REACHED_WIPED_REFUSED},
        {"still leader: the transfer", REACHED_TRANSFER_FAILED},
        {"a snapshot replaces the held entry", REACHED_HELD_SNAPSHOT},
        {"will not create a new cluster", REACHED_BEGINS_NOTHING},
    };
    for (size_t i = 0; i < sizeof branches / sizeof branches[0]; i++) {
        if (strstr(line, branches[i].words) != NULL) {
            simulation_reached(simulation, branches[i].branch);
            return;
        }
    }
}
