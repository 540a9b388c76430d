/* Derives the cluster's configuration from the seed: the server count, timeouts and sizes. */
#ifndef SIM_SHAPE_H
#define SIM_SHAPE_H

struct cluster;

void shape_draw(struct cluster *cluster);

#endif
