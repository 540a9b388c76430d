/* What a seed decides about its cluster: the number of servers, their timing and their sizes. */
#ifndef SIM_SHAPE_H
#define SIM_SHAPE_H

struct cluster;

void shape_draw(struct cluster *cluster);

#endif
