/*
 * Scripts that are lessons: commands, and after each its recorded output.
 *
 *     # A comment explains.
 *     propose 1 2
 *         1: proposed 2..3 in term 1              a trace event of the core
 *         1 stores #3: entries 2..3               what the driver must make durable
 *         1 -> 2: append, term 1, 2..3 after 1:1  a message that is sent
 *
 * Messages stay in flight until the script delivers them, and writes wait until it completes them.
 * So a script determines every interleaving. cluster.c checks what must hold between the servers.
 *
 * S is a server's number, A->B a direction, N a number.
 *
 *   cluster N [voters N] [window N] [entries N] [uncommitted N] [stall N] [seed N] [lease 1]
 *           [unanimous 1] [hedged 1]
 *                              N stopped servers with empty disks, and the settings that differ
 *                              from the default. `voters`: only the first ones are initial
 *                              members
 *   log S [TERM ...]           sets the terms of the entries on the disk of S
 *   term S N [S]               sets the term on the disk of S, and its vote in that term
 *   start [S ...]              starts these servers, or all
 *   tick S [N]                 N ms pass on the clock of S only; 0 if N is missing
 *   wait N                     N ms pass for all servers, without a tick
 *   elect S                    all servers wait until they may vote again, and S until its
 *                              election timeout passes; then settle
 *   propose S N, read S        a client sends N writes, or a read, to S
 *   ask S [old]                a read arrives at S, which sends a request for the read index;
 *                              `old`: without its term, as before version 9
 *   question A->B              the newest such request of A arrives at B, perhaps once more
 *   announce S                 asks S to send heartbeats with its commit index
 *   lease S                    shows whether S has a lease
 *   timeouts S N               before the start of S: its election timeouts are N times as long
 *   change S ID ... [learners ID ...] [kept ID ...]
 *                              asks S for this membership: voters, learners, permanent learners
 *   transfer S [ID]            asks S to transfer leadership
 *   step-down S                asks S to step down
 *   deliver A->B [N]           delivers the N oldest messages from A to B, or all; `deliver all`
 *   drop A->B [N]              the same, but the messages are lost
 *   duplicate A->B [N]         delivers the oldest or N-th message from A to B, and keeps it
 *   hold A->B                  settle and `deliver all` deliver no messages from A to B until
 *                              `release A->B`
 *   store S [N]                completes the N oldest writes of S, or all
 *   stall S, unstall S         settle completes no writes of S
 *   compact S N [N]            S has a snapshot up to N, and compacts its log up to there, or up
 *                              to the second N
 *   save S                     the snapshot that S is receiving is on its disk
 *   install S                  the core of S learns of it; `install S N`: once more, for an
 *                              older one
 *   sent A->B N, unsent A->B N A learns that B has the snapshot up to N, or that the transfer
 *                              failed
 *   crash S, restart S         what was not durable is lost
 *   lose S                     the disk of S, which is stopped, loses its log; `unbounded`: and
 *                              the loss bound is unknown
 *   pause S, resume S          settle and run skip S
 *   cut A->B, cut A-B          messages from A to B are lost, or in both directions
 *   partition S ... | S ..., heal
 *                              breaks the connections between the groups, or repairs all
 *   settle                     delivers messages and completes writes until there are none
 *   run N                      N ms pass with a fast network and fast disks; shows only changes
 *                              of roles
 *   state, logs, members       shows the servers, their logs with a bar after the commit index,
 *                              or their memberships in force
 *   quietly COMMAND            shows only changes of roles
 */
#ifndef TEST_RAFT_SCRIPT_H
#define TEST_RAFT_SCRIPT_H

#include "base/bytes.h"
#include "cluster.h"

enum { LINK_MAX = RAFT_MEMBERS_MAX + 1 };

struct flight {
    struct flight *next;
    struct parcel *parcel;
};

struct stage {
    struct cluster cluster;
    struct buf *out;
    bool quiet;
    bool timed; /* output lines begin with the time */
    uint64_t time_base_ms;
    struct flight *flights; /* oldest first */
    bool cut[LINK_MAX][LINK_MAX];
    bool held[LINK_MAX][LINK_MAX];
    bool stalled[LINK_MAX];
    bool paused[LINK_MAX];
};

/* ---- show.c: text ---- */

__attribute__((format(printf, 2, 3))) void show(struct stage *stage, const char *format, ...);
void show_effects(void *context, struct server *server, const struct raft_effects *effects);
void show_trace(void *context, struct server *server, enum trace_level level, const char *line);
void show_message(struct stage *stage, const char *remark, const struct parcel *parcel);
void show_state(struct stage *stage);
void show_logs(struct stage *stage);
void show_members(struct stage *stage);

/* ---- commands.c ---- */

struct stage *stage_new(struct buf *out);
void stage_free(struct stage *stage);

/* Executes one command line and appends its output. Returns false if the line is no command. */
bool stage_command(struct stage *stage, const char *line);

#endif
