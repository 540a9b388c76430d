/*
 * A simulated archiver. In each round, it fetches the log with the production client, stores it in
 * memory and records its position in the log. Sometimes it pauses for a long time, and after a gap
 * it starts a new chain. Its base snapshots are taken from the reference state machine.
 *
 * Only some runs have an archiver, because retention changes how servers compact their logs. In the
 * other runs, all functions except archive_client_host accept a NULL archiver.
 */
#ifndef SIM_ARCHIVE_ARCHIVE_CLIENT_H
#define SIM_ARCHIVE_ARCHIVE_CLIENT_H

#include "sim/run.h"

struct history;

/* Call it after the workload has made its hosts. Returns NULL if the run has no archiver. */
struct archive_client *archive_client_new(struct simulation *simulation);
void archive_client_free(struct archive_client *archiver);

struct sim_host *archive_client_host(const struct archive_client *archiver);

/* Runs one turn of the archiver. Returns false if the host is not the archiver's. */
bool archive_client_turn(struct archive_client *archiver, const struct sim_host *host);

/* At the end of a run: archives the rest of the log, and checks the archive with rewind_check.
 * If the cluster `has_recovered`, it must serve its log. */
void archive_client_check(struct archive_client *archiver, bool has_recovered);

/* ---- rewind_check.c ---- */

/* Replays every index of every range. Then rewinds to a few points in each range, chosen with
 * `chance`, both by revision and by time. */
void rewind_check(struct simulation *simulation, struct history *history, struct prng *chance);

#endif
