/* The metrics whose labels vary. Each function is the `series` of a row in table.c. */
#ifndef SERVER_METRICS_SERIES_H
#define SERVER_METRICS_SERIES_H

struct buf;
struct front;

void series_of_requests(struct front *front, const char *metric, struct buf *out);
void series_of_migration_phases(struct front *front, const char *metric, struct buf *out);

/* One series for each other member. */
void series_of_connected(struct front *front, const char *metric, struct buf *out);
void series_of_lag(struct front *front, const char *metric, struct buf *out);
void series_of_failures(struct front *front, const char *metric, struct buf *out);
void series_of_round_trips(struct front *front, const char *metric, struct buf *out);

/* Copies the series of kvapp_NAME or process_NAME from each witness's report to the metric
 * kvapp_witness_NAME, and adds the label `member`. */
void series_of_witnesses(struct front *front, const char *metric, struct buf *out);

#endif
